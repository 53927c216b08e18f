#!/usr/bin/env node
// The command stream-console.
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { getRequestListener } from '@hono/node-server';
import { createApp } from './app.js';
import { transaction } from './database.js';
import { applyDatabaseUrl } from './database-url.js';
import { isLoopback, parseOptions, USAGE } from './options.js';
import { describe } from './problem.js';

async function main(): Promise<void> {
	const options = parseOptions(process.argv.slice(2));
	if (options.help) return console.log(USAGE);

	applyDatabaseUrl(process.env);
	// The driver would ignore these and connect to another server than psql does.
	for (const name of ['PGSERVICE', 'PGHOSTADDR'])
		if (process.env[name]) throw new Error(`${name} is not supported; set PGHOST instead`);
	if (!options.shared) await transaction(options, undefined, 'read', () => Promise.resolve());

	const server = createServer();
	await once(server.listen(options.port, options.host), 'listening');

	const { address, port } = server.address() as AddressInfo;
	const hosts = ['127.0.0.1', 'localhost'];
	if (isLoopback(address)) hosts.unshift(address.includes(':') ? `[${address}]` : address);
	const origins = hosts.map((host) => new URL(`http://${host}:${port}`).origin);
	if (options.origin) origins.unshift(options.origin);

	const token = options.shared ? undefined : randomBytes(24).toString('hex');
	const listener = getRequestListener(createApp({ ...options, port, origins, token }).fetch);
	server.on('request', (request, response) => void listener(request, response));
	const login = token ? `login?token=${token}` : '';
	console.log(`The console is at ${origins[0]}${options.prefix}/${login}`);

	// As the first process of a container, Node.js would ignore these signals.
	for (const signal of ['SIGINT', 'SIGTERM'])
		process.once(signal, () => server.close(() => process.exit()).closeAllConnections());
}

main().catch((error: NodeJS.ErrnoException) => {
	const { message, hint } = describe(error);

	console.error(`stream-console: ${message}`);
	if (error.syscall === 'listen') console.error('Choose another address with --host or --port.');
	else console.error(hint ?? 'See stream-console --help.');
	process.exitCode = 1;
});
