// Starts nginx with the configuration that the manual shows.
const { spawn } = require('node:child_process');
const { once } = require('node:events');
const fs = require('node:fs');
const net = require('node:net');
const os = require('node:os');
const path = require('node:path');
const { setTimeout: pause } = require('node:timers/promises');

async function freePorts(n) {
	const servers = Array.from({ length: n }, () => net.createServer().listen(0, '127.0.0.1'));

	await Promise.all(servers.map((server) => once(server, 'listening')));
	const ports = servers.map((server) => server.address().port);
	await Promise.all(servers.map((server) => once(server.close(), 'close')));
	return ports;
}

// Resolves to the public address of a console, and the port on which that must listen.
async function startNginx() {
	const [front, port] = await freePorts(2);
	const manual = fs.readFileSync(`${process.env.STREAM_TREE}/docs/console.md`, 'utf8');
	const location = /```nginx\n([^`]*)/.exec(manual)[1].replace('5480', port);
	const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'nginx-'));
	const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
		.map((name) => `${name}_temp_path ${name};`).join(' ');

	fs.writeFileSync(`${folder}/nginx.conf`, `
		daemon off; master_process off; pid nginx.pid; error_log stderr; events {}
		http { access_log off; ${temporary} server { listen 127.0.0.1:${front}; ${location} } }`);
	const nginx = spawn('nginx', ['-p', folder, '-c', 'nginx.conf', '-e', 'stderr'], {
		stdio: ['ignore', 'ignore', 'inherit'], env: { PATH: `${process.env.PATH}:/usr/sbin` },
	});
	process.on('exit', () => {
		nginx.kill();
		fs.rmSync(folder, { recursive: true, force: true });
	});
	await once(nginx, 'spawn');
	// It writes this file once it listens.
	while (!fs.existsSync(`${folder}/nginx.pid`)) {
		if (nginx.exitCode !== null) throw new Error('nginx has exited');
		await pause(10);
	}
	return { base: `http://127.0.0.1:${front}/queues`, port };
}

module.exports = { freePorts, startNginx };
