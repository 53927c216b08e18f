// Starts the packed console and Chromium.  The PG… variables name the database.
const { spawn } = require('node:child_process');
const { once } = require('node:events');
const fs = require('node:fs');
const path = require('node:path');
const { chromium } = require('playwright-core');

const root = path.join(process.env.STREAM_CLIENTS, 'console');
const command = path.join(root, require(path.join(root, 'package.json')).bin['stream-console']);
const patience = Number(process.env.PG_TEST_TIMEOUT_DEFAULT || 180);
const children = [];

process.on('exit', () => children.forEach((child) => child.kill()));

// Resolves to {url, origin, output()}, or rejects with the error output if the console exits.
function startConsole(args = [], env = {}) {
	const child = spawn(process.execPath,
		[command, '--port', '0', '--timeout', String(patience), ...args],
		{ env: { ...process.env, ...env } });
	let output = '';

	children.push(child);
	return new Promise((resolve, reject) => {
		child.stderr.on('data', (data) => { output += data; });
		child.stdout.on('data', (data) => {
			const url = /is at (\S+)\n/.exec(output += data)?.[1];
			if (url) resolve({ url, origin: new URL(url).origin, output: () => output });
		});
		once(child, 'close').then(() => reject(new Error(output)));
	});
}

function startBrowser({ backForwardCache = false } = {}) {
	const executablePath = process.env.CHROMIUM || process.env.PATH.split(':')
		.map((directory) => path.join(directory, 'chromium')).find(fs.existsSync);

	return chromium.launch({
		executablePath,
		timeout: patience * 1000,
		ignoreDefaultArgs: backForwardCache ? ['--disable-back-forward-cache'] : [],
		args: ['--disable-gpu', '--disable-quic', '--no-first-run', '--disable-sync',
			'--disable-background-networking', '--disable-component-update'],
	});
}

async function newPage(browser, options = {}) {
	const page = await browser.newPage(options);

	page.setDefaultTimeout(patience * 1000);
	return page;
}

// Moves the servers' clock, which otherwise stands at the time in the file $CLOCK.  Backoffs and
// idle times go by the groups' clock, which runs on, and jumps only when the server's passes it.
function advanceClock(seconds) {
	const { CLOCK } = process.env;
	const time = new Date(Date.parse(`${fs.readFileSync(CLOCK, 'utf8')}Z`) + seconds * 1000);

	fs.writeFileSync(`${CLOCK}.new`, time.toISOString().slice(0, 19).replace('T', ' '));
	fs.renameSync(`${CLOCK}.new`, CLOCK);
}

// Runs the scenarios, prints a line of JSON for each, and exits.  An argument selects them by name.
async function report(scenarios, browser) {
	for (const { name, run } of scenarios.filter(({ name }) => name.match(process.argv[2]))) {
		const error = await run().then(() => undefined, (failure) => failure.stack);

		console.log(JSON.stringify({ name, error }));
	}
	await browser.close();
	process.stdout.write('', () => process.exit());
}

module.exports = { advanceClock, command, startConsole, startBrowser, newPage, patience, report };
