// The command line.
import { parseArgs } from 'node:util';

export const USAGE = `Usage: stream-console [OPTION...]

A web console for the stream extension of PostgreSQL.  PGHOST, PGPORT, PGDATABASE, PGUSER,
PGPASSWORD and the PGSSL… variables name the database, as for psql.  So does DATABASE_URL.

  --host ADDRESS     address to listen on (127.0.0.1)
  --port NUMBER      port to listen on (5480); 0 picks a free one
  --shared           let each user log in with a PostgreSQL role and its password
  --origin URL       the console's public address behind a TLS proxy; it may have a path
  --idle SECONDS     idle time after which a user is logged out (3600)
  --timeout SECONDS  statement timeout (5)
  --scan NUMBER      entries that a search examines before it offers to continue (1000000)
  --help             show this text`;

export interface Options {
	help: boolean;
	host: string;
	port: number;
	shared: boolean;
	origin?: string;
	/** The path of the public address without a final slash, or empty. */
	prefix: string;
	idleMs: number;
	timeoutMs: number;
	scanLimit: number;
}

export const isLoopback = (host: string): boolean =>
	/^(localhost|127(\.\d+){3}|::1|\[::1\])$/.test(host);

function integer(name: string, text: string, min: number, max: number): number {
	if (!/^\d+$/.test(text) || Number(text) < min || Number(text) > max)
		throw new Error(`--${name} must be a whole number from ${min} to ${max}`);
	return Number(text);
}

function parseOrigin(text: string): URL {
	if (!/^https?:\/\/[^/?#@\\\s]+(\/\w[\w.-]*)*\/?$/.test(text))
		throw new Error('--origin must be a URL such as https://ops.example.org/queues');
	const url = new URL(text);
	if (url.protocol !== 'https:' && !isLoopback(url.hostname))
		throw new Error('--origin must use https, or passwords would be sent in the clear');
	return url;
}

export function parseOptions(args: string[]): Options {
	const text = { type: 'string' } as const;
	const flag = { type: 'boolean' } as const;
	const { values } = parseArgs({
		args,
		options: {
			help: flag, shared: flag, host: text, port: text, origin: text,
			idle: text, timeout: text, scan: text,
		},
	});
	const host = values.host ?? '127.0.0.1';
	const url = values.origin === undefined ? undefined : parseOrigin(values.origin);

	if (!isLoopback(host) && values.origin === undefined)
		throw new Error('--host beyond loopback needs --origin, the address of your TLS proxy');
	return {
		help: values.help ?? false,
		host,
		port: integer('port', values.port ?? '5480', 0, 65535),
		shared: values.shared ?? false,
		origin: url?.origin,
		prefix: url?.pathname.replace(/\/$/, '') ?? '',
		idleMs: 1000 * integer('idle', values.idle ?? '3600', 1, 31_536_000),
		timeoutMs: 1000 * integer('timeout', values.timeout ?? '5', 1, 3600),
		scanLimit: integer('scan', values.scan ?? '1000000', 100, 1e9),
	};
}
