// A button does what it says: no more, no less, and to the job that its page showed.
const assert = require('node:assert/strict');
const { once } = require('node:events');
const net = require('node:net');
const { addJobs, fail, jobs, scenario, sql, Tab } = require('./desk.cjs');
const { patience, startConsole } = require('./harness.cjs');
const { startNginx } = require('./nginx.cjs');

const ANY = { label: 'Delete any entry' };

const length = (stream) => sql('SELECT stream.xlen($1)', stream);
const stateOf = (stream, id) => sql('SELECT state FROM stream.xjob($1, $2)', stream, id);

async function save(tab, fields) {
	await tab.fill(fields);
	await tab.click(/^Save/);
}

// For a moment, the same form counts as a double click, which only gets the first one's answer.
async function backUntilRefused(tab, button, check) {
	const deadline = Date.now() + patience * 1000;

	do {
		await tab.back();
		await tab.click(button);
		await check();
	} while (await tab.page.getByRole('alert').count() === 0 && Date.now() < deadline);
	await tab.shows(/Not possible now/);
}

// The browser keeps one cookie for all consoles on this host, so the others' session ends.
async function elsewhere(tab, steps) {
	const cookies = await tab.page.context().cookies();

	try {
		await tab.page.context().clearCookies();
		await steps();
	} finally {
		await tab.page.context().addCookies(cookies);
	}
}

// --- A job that has failed again is another one ---

scenario('Back and Retry do not run jobs that have died again', async (tab) => {
	await addJobs('relapse', 3);
	await fail('relapse');
	await tab.visit('/confirm', { stream: 'relapse', action: 'retry', cause: 'boom' });
	await tab.click('Retry 3 jobs');
	await fail('relapse');
	await backUntilRefused(tab, 'Retry 3 jobs',
		async () => assert.equal(await jobs('relapse', 'dead'), '3'));
});

scenario('Retry in a stale tab does not run a job that has died again', async (tab) => {
	for (const [stream, path, options] of [['stale-parked', '/job', {}],
		['stale-letter', '/jobs', { max_deliveries: 9, dead_letter: 'stale-dead' }]]) {
		const die = async () => {
			await fail(stream);
			await sql("SELECT stream.xreclaim($1, 'g', '0')", stream);
		};

		await addJobs(stream, 2, options);
		await die();
		await tab.visit(path, { stream, id: '1-0' });
		await sql("SELECT stream.xredrive($1, 'g')", stream);
		await die();
		await tab.click('Retry');
		await tab.shows(/job has changed/);
		assert.equal(await jobs(stream, 'dead'), '2');
		await tab.click('Go back');
		await tab.click('Retry');
		assert.equal(await jobs(stream, 'dead'), '1');
	}
});

scenario('a confirmation for one cause skips a job that has failed of another', async (tab) => {
	for (const [state, mode, verb] of [['dead', 'FATAL', 'Discard'],
		['retrying', 'FAIL', 'Cancel']]) {
		const stream = `cause-${state}`;

		await addJobs(stream, 3, { backoff: ['1h'] });
		await fail(stream, { mode });
		await tab.visit('/confirm', { stream, state, action: 'discard', cause: 'boom' });
		await sql("SELECT stream.xrun($1, 'g', '2-0')", stream);
		await fail(stream, { mode, reason: 'another' });
		await tab.click(`${verb} 3 jobs`);
		await tab.shows(/ed 2 jobs. Skipped 1/);
		assert.equal(await stateOf(stream, '2-0'), state);
	}
});

scenario('a slow double click on Retry misses the row that moves under the pointer', async () => {
	const tab = await Tab.open();
	const cdp = await tab.page.context().newCDPSession(tab.page);
	const after = (ms) => tab.page.evaluate(
		(time) => document.getAnimations().forEach((each) => { each.currentTime = time; }), ms);

	await addJobs('slow', 4);
	await fail('slow');
	// The pages' time stands still, so that the test does not depend on the machine's speed.
	await tab.page.emulateMedia({ reducedMotion: 'reduce' });
	await cdp.send('Animation.enable');
	await cdp.send('Animation.setPlaybackRate', { playbackRate: 0 });
	await tab.visit('/jobs', { stream: 'slow' });
	await tab.click('Retry');
	await after(1000);
	const { x, y } = await tab.control('Retry').boundingBox();
	const press = () => tab.page.mouse.click(x + 9, y + 9);

	await tab.navigate(press);
	await after(400);
	await tab.page.evaluate(() => addEventListener('submit', (event) => {
		event.preventDefault();
		window.submitted = (window.submitted ?? 0) + 1;
	}));
	await press();
	assert.equal(await tab.page.evaluate('window.submitted'), undefined);
	await after(1000);
	await press();
	assert.equal(await tab.page.evaluate('window.submitted'), 1);
	await tab.page.close();
});

// --- Retention ---

scenario('"Save and delete" deletes what it has counted, and says so', async (tab) => {
	await addJobs('forty', 40);
	await tab.visit('/settings', { stream: 'forty' });
	await save(tab, { refs: ANY, maxlen: '5' });
	await tab.click('Save and delete 35 unfinished jobs');
	assert.equal(await jobs('forty', 'waiting'), '5');
	await tab.shows(/Saved.*Deleted 35 entries/);
});

scenario('so does a maximum size, which can spare unfinished jobs', async (tab) => {
	for (const [stream, refs] of [['sized', ANY], ['spared', { label: 'Keep unfinished jobs' }]]) {
		await addJobs(stream, 450);
		await fail(stream, { count: 2 });
		await sql("SELECT count(*) FROM stream.xconsume($1, 'g', 'w', count => 250)", stream);
		await tab.visit('/settings', { stream });
		await save(tab, { refs, maxbytes: '1' });
		const counted = Number(/deletes (\d+) entries/.exec(await tab.text())[1]);

		await tab.click(/^Save and delete/);
		assert.equal(await length(stream), String(450 - counted));
		await tab.shows(new RegExp(`Deleted ${counted} entries`));
		assert.equal(await jobs(stream, 'dead'), refs === ANY ? '0' : '2');
	}
});

scenario('a deletion that has grown is asked about again', async (tab) => {
	await addJobs('grown', 72);
	await tab.visit('/settings', { stream: 'grown' });
	await save(tab, { refs: ANY, maxlen: '70' });
	await sql("SELECT stream.xadd('grown', stream.fields('n', n)) FROM generate_series(1, 1000) n");
	await tab.click('Save and delete 2 unfinished jobs');
	await tab.shows(/Delete 1,002 unfinished jobs\?[^]*has changed/);
	assert.equal(await length('grown'), '1072');
	assert.equal(await tab.control(/^Save and delete/)
		.evaluate((button) => getComputedStyle(button).animationName), 'settle');

	// A producer that goes on does not keep the form from being saved.
	await sql("SELECT stream.xadd('grown', stream.fields('n', 0))");
	await tab.click('Save and delete 1,002 unfinished jobs');
	await tab.shows(/Deleted 1,002 entries/);
	assert.equal(await length('grown'), '71');
});

scenario('"Go back" from that question is no error, and keeps the edits', async (tab) => {
	await addJobs('declined', 9);
	await tab.visit('/settings', { stream: 'declined' });
	await save(tab, { refs: ANY, maxlen: '5' });
	const [response] = await Promise.all([tab.page.waitForResponse(/settings/),
		tab.click('Go back')]);

	assert.deepEqual([response.status(), await tab.page.getByRole('alert').count(),
		await tab.field('maxlen').inputValue(), await length('declined')], [200, 0, '5', '9']);
});

// --- Searches and editors ---

scenario('a search for nothing but spaces gets a message, and selects nothing', async (tab) => {
	await addJobs('blank', 2);
	await fail('blank');
	for (const search of [{ field: ' ' }, { value: ' ' }]) {
		await tab.visit('/jobs', { stream: 'blank' });
		await tab.fill(search);
		await tab.click('Search');
		await tab.shows(/Enter a field or a value/);
		await tab.lacks(/matches/);
		await tab.visit('/confirm', { stream: 'blank', action: 'discard', ...search });
		await tab.lacks(/Discard/);
	}
});

scenario('a form that can no longer be saved says why, and keeps its text', async (tab) => {
	await addJobs('late', 1);
	await fail('late');
	await tab.visit('/correct', { stream: 'late', id: '1-0' });
	await sql("SELECT stream.xredrive('late', 'g')");
	await save(tab, { payload: '{"n": "my work"}' });
	await tab.shows(/no longer dead[^]*now waiting/);
	await tab.lacks(/Try again/);
	assert.equal(await tab.field('payload').inputValue(), '{"n": "my work"}');
	await tab.click('Open the job');
	await tab.shows(/Job 1-0[^]*waiting/);

	await tab.visit('/settings', { stream: 'late' });
	await sql("SELECT stream.xdrop('late')");
	await save(tab, { rate: '7' });
	await tab.shows(/There is no queue[^]*Rate limit: 7[^]*Back to the queues/);
	await tab.lacks(/Try again/);
});

scenario('the editor refuses a payload that it could not open again', async (tab) => {
	const payload = (bytes) => `{"n": "${'x'.repeat(bytes - 9)}"}`;

	await addJobs('large', 1);
	await tab.visit('/correct', { stream: 'large', state: 'waiting', id: '1-0' });
	await save(tab, { payload: payload(65_600) });
	await tab.shows(/larger than 64 kB/);
	assert.equal(await tab.field('payload').inputValue(), payload(65_600));
	await save(tab, { payload: payload(65_536) });
	await tab.shows(/Replaced job[^]*Correct\b/);
});

// --- Finished and cancelled jobs ---

scenario('a finished or cancelled job runs again, once for each confirmation', async (tab) => {
	const finish = () => sql("SELECT FROM stream.xconsume('rerun', 'g', 'w')");

	await addJobs('rerun', 2);
	await finish();
	await sql("SELECT stream.xcancel('rerun', 'g', '2-0')");
	for (const [id, state] of [['2-0', 'cancelled'], ['1-0', 'finished']]) {
		await tab.visit('/job', { stream: 'rerun', id });
		await tab.click('Run again');
		await tab.shows(new RegExp(`Run a ${state} job again\\?`));
		assert.equal(await stateOf('rerun', id), state);
		await tab.click('Run again');
		await tab.shows(/Requeued 1 job[^]*waiting/);
		await finish();
	}
	await backUntilRefused(tab, 'Run again',
		async () => assert.equal(await stateOf('rerun', '1-0'), 'finished'));

	await tab.visit('/job', { stream: 'rerun', id: '1-0' });
	await tab.click('Run again');
	await sql("SELECT stream.xreplay('rerun', 'g', '1-0'), stream.xcancel('rerun', 'g', '1-0')");
	await tab.click('Run again');
	assert.equal(await stateOf('rerun', '1-0'), 'cancelled');
});

scenario('"Run now" does not revive a job that is cancelled just before it acts', async (tab) => {
	const { PGHOST, PGPORT } = process.env;
	// It passes everything on to the server, but cancels the job ahead of xrun.
	const relay = net.createServer(async (client) => {
		const server = net.connect(`${PGHOST}/.s.PGSQL.${PGPORT}`);

		server.pipe(client);
		for await (const data of client) {
			if (data.includes('stream.xrun('))
				await sql("SELECT stream.xcancel('race', 'g', '1-0')");
			server.write(data);
		}
		server.end();
	}).listen(0, '127.0.0.1');

	await Promise.all([once(relay, 'listening'), addJobs('race', 1, { backoff: ['1h'] })]);
	await fail('race', { mode: 'FAIL' });
	const { url, origin } = await startConsole([],
		{ PGHOST: '127.0.0.1', PGPORT: relay.address().port, PGSSLMODE: 'disable' });

	await elsewhere(tab, async () => {
		await tab.page.goto(url);
		await tab.visit('/job', { stream: 'race', id: '1-0' }, origin);
		await tab.click('Run now');
		assert.equal(await stateOf('race', '1-0'), 'cancelled');
		await tab.shows(/cancelled since you opened the page/);
	});
	relay.close();
});

scenario('a shared console behind a proxy keeps its path from login to logout', async (tab) => {
	const { base, port } = await startNginx();
	const addresses = [];
	const note = (request) => addresses.push(request.url());

	await startConsole(['--shared', '--origin', base, '--port', String(port)]);
	await addJobs('proxied', 1);
	await sql("SELECT stream.xcancel('proxied', 'g', '1-0')");
	await elsewhere(tab, async () => {
		tab.page.on('request', note);
		await tab.visit('/job', { stream: 'proxied', id: '1-0' }, base);
		await tab.logIn();
		await tab.click('Run again');
		await tab.click('Run again');
		await tab.click('Correct');
		await save(tab, { payload: '{"n": 2}' });
		await tab.shows(/Replaced job 1-0/);
		await tab.click('Log out', 'header');
		await tab.shows(/PostgreSQL role/);
	}).finally(() => tab.page.off('request', note));
	assert.deepEqual(addresses.filter((address) => !address.startsWith(`${base}/`)), []);
});
