// TLS as libpq sets it up from the environment.  The driver has rules of its own, which differ.
import { existsSync, readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { checkServerIdentity, type ConnectionOptions, type SecureVersion } from 'node:tls';
import { Problem } from './problem.js';

/** false stands for a connection without TLS. */
export type Transport = ConnectionOptions | false;

/** Whether each attempt uses TLS. */
const MODES = new Map([
	['disable', [false]], ['allow', [false, true]], ['prefer', [true, false]],
	['require', [true]], ['verify-ca', [true]], ['verify-full', [true]],
]);

function readOptional(variable: string, name: string): Buffer | undefined {
	const path = process.env[variable] || `${homedir()}/.postgresql/${name}`;
	return existsSync(path) ? readFileSync(path) : undefined;
}

function tlsOptions(host: string, mode: string, system: boolean): ConnectionOptions {
	const ca = system ? undefined : readOptional('PGSSLROOTCERT', 'root.crt');
	const cert = readOptional('PGSSLCERT', 'postgresql.crt');

	if (mode.startsWith('verify') && !system && !ca)
		throw new Problem(503, `PGSSLMODE=${mode} needs a root certificate.`,
			'Set PGSSLROOTCERT to its file, or to "system".');
	return {
		ca,
		crl: ca && readOptional('PGSSLCRL', 'root.crl'),
		cert,
		key: cert && readOptional('PGSSLKEY', 'postgresql.key'),
		minVersion: (process.env.PGSSLMINPROTOCOLVERSION || 'TLSv1.2') as SecureVersion,
		// A root certificate is used in every mode, but only verify-full checks the name.
		rejectUnauthorized: system || ca !== undefined,
		checkServerIdentity: (_, server) =>
			mode === 'verify-full' ? checkServerIdentity(host, server) : undefined,
	};
}

/** The ways to connect to a host, in the order in which to try them. */
export function transports(host: string): Transport[] {
	const { PGSSLMODE, PGSSLROOTCERT, PGREQUIRESSL } = process.env;
	const system = PGSSLROOTCERT === 'system';
	const mode = PGSSLMODE
		|| (system ? 'verify-full' : PGREQUIRESSL?.startsWith('1') ? 'require' : 'prefer');
	const attempts = MODES.get(mode);

	if (!attempts)
		throw new Problem(503, `PGSSLMODE=${mode} is not valid.`,
			`Use one of ${[...MODES.keys()].join(', ')}.`);
	if (system && mode !== 'verify-full')
		throw new Problem(503, 'PGSSLROOTCERT=system needs PGSSLMODE=verify-full.');
	if (host.startsWith('/')) return [false];
	return attempts.map((secure) => secure && tlsOptions(host, mode, system));
}
