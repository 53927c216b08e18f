// One connection and one transaction per request, as the user's own role.
import { existsSync } from 'node:fs';
import { userInfo } from 'node:os';
import pg from 'pg';
import type { Options } from './options.js';
import { Problem, sqlState } from './problem.js';
import { type Transport, transports } from './tls.js';

export interface Credentials {
	user: string;
	password: string;
}

/** What every page shows about its connection.  now is the server's clock, in milliseconds. */
export interface Server {
	role: string;
	database: string;
	now: number;
	standby: boolean;
	readOnly: boolean;
}

// The oldest version of the extension that the console works with.
const NEEDED = '0.16.0';

// Anyone can attempt a login, so those have a limit of their own.
const free = { login: 4, session: 16 };

// The driver warns that its next major version will not read ~/.pgpass.
Object.assign(process, { noDeprecation: true });

// Every value arrives as a string, so that no number passes through a float.
const types = { getTypeParser: () => (text: string) => text } as pg.CustomTypesConfig;

export class Database {
	constructor(private readonly client: pg.Client, readonly server: Server) {}

	async rows<Row>(sql: string, ...values: unknown[]): Promise<Row[]> {
		return (await this.client.query(sql, values)).rows as Row[];
	}

	/** The first column of the first row. */
	async value(sql: string, ...values: unknown[]): Promise<string | undefined> {
		const [row] = await this.rows<Record<string, string | null>>(sql, ...values);
		return Object.values(row ?? {})[0] ?? undefined;
	}

	/** Returns undefined, and keeps the transaction usable, after one of these SQLSTATEs. */
	async attempt<T>(states: RegExp, work: () => Promise<T>): Promise<T | undefined> {
		await this.client.query('SAVEPOINT attempt');
		try {
			const result = await work();
			await this.client.query('RELEASE attempt');
			return result;
		} catch (error) {
			if (!states.test(sqlState(error))) throw error;
			await this.client.query('ROLLBACK TO attempt; RELEASE attempt');
			return undefined;
		}
	}

	/** Returns the result of some work, and undoes its changes. */
	async rehearse<T>(work: () => Promise<T>): Promise<T> {
		await this.client.query('SAVEPOINT rehearsal');
		const result = await work();
		await this.client.query('ROLLBACK TO rehearsal; RELEASE rehearsal');
		return result;
	}

	/**
	 * Those of the streams on which the role has a privilege.  This only decides what a page reads
	 * and which buttons it shows; the server checks each action.
	 */
	async allowing(privilege: 'SELECT' | 'UPDATE' | 'INSERT' | 'DELETE' | 'OWNER',
		...streams: string[]): Promise<Set<string>> {
		const reads = privilege === 'SELECT';

		if (this.server.readOnly && !reads) return new Set();
		const rows = await this.optional(() => this.rows<{ stream: string }>(`
			SELECT stream FROM stream.streams
			WHERE stream = ANY ($1::text[]) AND (pg_has_role(owner, 'USAGE')
				OR pg_has_role($3::name, 'USAGE')
				OR stream::text IN (SELECT stream::text FROM stream.grants
					WHERE strpos(privileges, $2) > 0
						AND (grantee::oid = 0 OR pg_has_role(grantee, 'USAGE'))))`,
		streams, privilege,
		privilege === 'OWNER' ? null : reads ? 'pg_read_all_data' : 'pg_write_all_data'));

		return new Set(rows?.map((row) => row.stream) ?? streams);
	}

	/** For a part that a page can leave out if it takes too long or is not permitted. */
	optional<T>(work: () => Promise<T>): Promise<T | undefined> {
		return this.attempt(/^(57014|55P03|42501)$/, work);
	}
}

/** Like psql, and unlike the driver, prefer a local socket. */
function defaultHost(): string | undefined {
	return ['/var/run/postgresql', '/tmp'].find((directory) =>
		existsSync(`${directory}/.s.PGSQL.${process.env.PGPORT || 5432}`));
}

async function connectBy(options: Options, host: string, ssl: Transport,
	login?: Credentials): Promise<pg.Client> {
	let asked = false;
	const client = new pg.Client({
		host,
		ssl,
		user: login ? login.user : process.env.PGUSER || userInfo().username,
		password: login && (() => {
			asked = true;
			return login.password;
		}),
		application_name: 'stream-console',
		connectionTimeoutMillis: 2 * options.timeoutMs,
		keepAlive: true,
		types,
	});

	// The query that is running, or the next one, reports a lost connection.
	client.on('error', () => undefined);
	try {
		await client.connect();
	} catch (error) {
		void client.end();
		if (/client password must be/.test((error as Error).message))
			throw new Problem(503, 'The database asks for a password, and none was supplied.',
				'Set PGPASSWORD, or add it to ~/.pgpass.');
		throw error;
	}
	// Under trust or peer authentication, any password would pass.
	if (login && !asked) {
		await client.end();
		throw new Problem(401, 'The server did not ask for a password, so it was not checked.',
			'Use scram-sha-256 for connections from the console in pg_hba.conf.');
	}
	return client;
}

/** Node.js tries every address of a host, and gathers the errors in one that has no message. */
const byAddress = (error: unknown): NodeJS.ErrnoException[] =>
	(error instanceof AggregateError ? error.errors : [error]) as NodeJS.ErrnoException[];

/** Another transport may help if TLS failed or pg_hba.conf refused, but not for a password. */
function mayTryAnother(error: unknown): boolean {
	if (sqlState(error)) return sqlState(error) === '28000';
	return !(error instanceof Problem) && byAddress(error).some(({ syscall, message }) =>
		syscall !== 'connect' && message !== 'timeout expired');
}

async function connect(options: Options, login?: Credentials): Promise<pg.Client> {
	const host = process.env.PGHOST || defaultHost() || 'localhost';
	const errors: unknown[] = [];

	for (const ssl of transports(host)) {
		try {
			return await connectBy(options, host, ssl, login);
		} catch (error) {
			errors.push(error);
			if (!mayTryAnother(error)) break;
		}
	}
	const error = errors.at(-1) instanceof Problem ? errors.at(-1)
		: errors.filter(sqlState).at(-1) ?? errors.at(-1);
	if (sqlState(error) || error instanceof Problem) throw error;
	const reasons = byAddress(error).map(({ message, code }) => message || code);
	throw new Problem(503, `Cannot connect to the database: ${reasons.join('; ')}`,
		'Check that the server is running, and the PG… variables of the console.');
}

async function begin(client: pg.Client, options: Options, write: boolean): Promise<Server> {
	await client.query(`
		BEGIN ISOLATION LEVEL READ COMMITTED ${write ? '' : 'READ ONLY'};
		SET LOCAL search_path = pg_catalog, pg_temp;
		SET LOCAL jit = off;
		SET LOCAL statement_timeout = ${options.timeoutMs};
		SET LOCAL lock_timeout = ${options.timeoutMs / 5}`);
	type Row = Record<keyof Server, string> & { version: string | null };
	const { rows: [row] } = await client.query<Row>(`
		SELECT current_user AS role, current_database() AS database,
			extract(epoch FROM now()) * 1000 AS now,
			pg_is_in_recovery() AS standby,
			current_setting('default_transaction_read_only') AS "readOnly",
			(SELECT extversion FROM pg_extension WHERE extname = 'stream') AS version`);

	if (!row?.version)
		throw new Problem(503, `Database "${row?.database}" does not have stream.`,
			'Check PGDATABASE, or run CREATE EXTENSION stream.');
	if (row.version.localeCompare(NEEDED, 'en', { numeric: true }) < 0)
		throw new Problem(503,
			`The console needs stream ${NEEDED} or later, but database "${row.database}" has `
			+ `${row.version}.`, 'Install the new version, and run ALTER EXTENSION stream UPDATE.');
	return {
		role: row.role,
		database: row.database,
		now: Math.ceil(Number(row.now)),
		standby: row.standby === 't',
		readOnly: row.standby === 't' || row.readOnly === 'on',
	};
}

/** Without a login, the environment supplies the role.  Closing the connection rolls back. */
export async function transaction<T>(
	options: Options,
	login: Credentials | undefined,
	mode: 'login' | 'read' | 'write',
	work: (db: Database) => Promise<T>,
): Promise<T> {
	const pool = mode === 'login' ? 'login' : 'session';

	if (free[pool] === 0)
		throw new Problem(503, 'The console is busy with other requests.', 'Try again shortly.');

	let client: pg.Client | undefined;
	let lost = false;
	let saving = false;
	free[pool]--;
	try {
		client = await connect(options, login);
		client.on('error', () => { lost = true; });
		const server = await begin(client, options, mode === 'write');
		const result = await work(new Database(client, server));
		saving = mode === 'write';
		await client.query('COMMIT');
		return result;
	} catch (error) {
		const state = sqlState(error);

		if (state ? !state.startsWith('57P') : !lost) throw error;
		throw new Problem(503, 'The connection to the database was lost.', saving
			? 'The change may or may not have been saved. Check before you repeat it.'
			: 'Nothing was changed. The server may be restarting; try again shortly.');
	} finally {
		await client?.end();
		free[pool]++;
	}
}
