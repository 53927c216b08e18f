// DATABASE_URL, as the PG… variables that the rest of the console reads.

const PARAMETERS = new Map(Object.entries({
	host: 'PGHOST', port: 'PGPORT', dbname: 'PGDATABASE', user: 'PGUSER', password: 'PGPASSWORD',
	sslmode: 'PGSSLMODE', sslrootcert: 'PGSSLROOTCERT', sslcert: 'PGSSLCERT', sslkey: 'PGSSLKEY',
	sslcrl: 'PGSSLCRL',
}));

function parse(text: string): [string, string][] {
	try {
		const url = new URL(text);
		const parts = {
			host: url.hostname.replace(/^\[|\]$/g, ''), port: url.port,
			dbname: url.pathname.slice(1), user: url.username, password: url.password,
		};

		if (/^postgres(ql)?:$/.test(url.protocol))
			return [...Object.entries(parts).map(([name, value]): [string, string] =>
				[name, decodeURIComponent(value)]), ...url.searchParams];
	} catch {
		// The error would quote the password.
	}
	throw new Error('DATABASE_URL must look like postgres://user:password@host:5432/database');
}

/**
 * It is ignored if PGHOST or PGDATABASE is set, so a variable that is meant for an application
 * does not redirect a console that already names its database.
 */
export function applyDatabaseUrl(env: NodeJS.ProcessEnv): void {
	if (!env.DATABASE_URL || env.PGHOST || env.PGDATABASE) return;
	for (const [name, value] of parse(env.DATABASE_URL)) {
		const variable = PARAMETERS.get(name);

		if (!variable) throw new Error(`DATABASE_URL has the unsupported parameter "${name}"`);
		if (value) env[variable] = value;
	}
}
