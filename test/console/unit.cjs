// Runs the systemd unit that the manual shows, without systemd.
const { spawn } = require('node:child_process');
const { once } = require('node:events');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const { command } = require('./harness.cjs');
const { freePorts } = require('./nginx.cjs');

// Resolves to the console's local address.  Only the database and the port differ from the unit.
async function startUnit() {
	const manual = fs.readFileSync(`${process.env.STREAM_TREE}/docs/console.md`, 'utf8');
	const [program, ...args] = /^ExecStart=(.*)/m.exec(manual)[1].split(' ');
	const [, variable] = /^Environment=(\w+)=/m.exec(manual);
	const { PGHOST, PGPORT } = process.env;
	const [port] = await freePorts(1);
	const bin = fs.mkdtempSync(path.join(os.tmpdir(), 'unit-'));

	// A service inherits no other variable than PATH.
	fs.writeFileSync(`${bin}/stream-console`, `#!/bin/sh\nexec node '${command}' "$@"\n`,
		{ mode: 0o755 });
	const child = spawn(program, [...args, '--port', String(port)], {
		cwd: '/',
		stdio: ['ignore', 'pipe', 'inherit'],
		env: {
			PATH: `${bin}:${path.dirname(process.execPath)}`,
			[variable]: `postgres://${encodeURIComponent(PGHOST)}:${PGPORT}/postgres`,
		},
	});
	process.on('exit', () => {
		child.kill();
		fs.rmSync(bin, { recursive: true, force: true });
	});
	await Promise.race([once(child.stdout, 'data'), once(child, 'close')]);
	if (child.exitCode !== null) throw new Error('the command of the unit has exited');
	return `http://127.0.0.1:${port}`;
}

module.exports = { startUnit };
