// A quarter of an hour with three faults, each of which must be found from the first page.  The
// screenshots go into the test's log folder.
const assert = require('node:assert/strict');
const pg = require('pg');
const { advanceClock, newPage, startConsole } = require('./harness.cjs');

const { schedule } = require(`${process.env.STREAM_CLIENTS}/node`);
const pool = new pg.Pool({ database: 'night' });
const STOPPED = "Ada's <b>digest";

// A process starts the schedule, and ends.
async function tick(name, options) {
	const running = schedule(pool, 'reports', name, options);

	await running.ready;
	await running.stop();
}

const failAll = (delay) => pool.query(`
	SELECT stream.xnack('payments', 'g', 'FAIL', id, delay => $1::interval, reason => 'HTTP 503')
	FROM stream.xreadgroup('payments', 'g', 'w', count => 1000)`, [delay]);

async function stage() {
	await pool.query('CREATE EXTENSION stream');
	await pool.query(`
		CREATE ROLE watcher LOGIN IN ROLE pg_monitor;
		SELECT stream.xqueue(key, 'g') FROM unnest('{payments,imports,reports}'::text[]) key;
		SELECT stream.xqueue(key, 'g', options::jsonb), stream.xadd(key, now() - age, '{"n": 1}')
		FROM (VALUES ('on-hold', '{"paused": true}', interval '2 days'),
			('metered', '{"rate": 1, "rate_period": "1 day"}', '1 day')) q(key, options, age);
		SELECT stream.xadd('metered', now() - interval '1 day', '{"n": 2}');
		SELECT stream.xdeclare('empty');
		SELECT stream.xadd_json(key, '1')
		FROM (VALUES ('payments', 340), ('imports', 900), ('reports-dead', 1), ('paymnets', 248))
			q(key, jobs), generate_series(1, jobs);
		SELECT stream.xadd_json('reports:periodic:legacy',
			'{"definition": "every 90000", "since": 0, "last": 0}')`);
	await pool.query("SELECT * FROM stream.xconsume('payments', 'g', 'w', count => 1)");
	await failAll('0');
	await tick(STOPPED, { every: '1 second' });
	await tick('daily', { cron: '0 3 * * *', timeZone: 'Europe/Berlin' });
}

// The whole first queue is on a phone's first screen, less the browser's own bars.
async function checkPhone(page, save) {
	const before = page.viewportSize();
	const phone = { width: 390, height: 664 };

	await page.setViewportSize(phone);
	await save('queues-phone');
	const { y, height } = await page.locator('tbody tr').first().boundingBox();

	assert.ok(y + height <= phone.height, `the first queue ends at ${y + height} px`);
	await page.setViewportSize(before);
}

async function run(browser) {
	await stage();
	const [site, watcher] = await Promise.all([{}, { PGUSER: 'watcher' }]
		.map((env) => startConsole([], { PGDATABASE: 'night', ...env })));
	const page = await newPage(browser);
	const shows = async (pattern) => assert.match(await page.innerText('main'), pattern);
	const save = (name) => page.screenshot({ path: `${process.env.TESTLOGDIR}/${name}.png` });
	const follow = async (name) => {
		await page.goto(site.origin);
		await Promise.all(
			[page.waitForEvent('load'), page.getByRole('link', { name, exact: true }).click()]);
	};
	const notices = async () => {
		await page.goto(site.origin);
		return page.locator('.message').allInnerTexts();
	};
	const unread = 'Streams that no group reads: paymnets (248 entries)';

	await page.goto(site.url);
	await follow('payments / g');
	await save('early');
	await shows(/failing\s+Jobs are failing, but none for longer than the target of 5 min/);
	advanceClock(301);
	assert.deepEqual(await notices(), [unread]);

	advanceClock(639);
	await failAll('1 day');
	await pool.query(`SELECT FROM unnest('{imports,metered}'::text[]) key,
		stream.xconsume(key, 'g', 'w', count => 300)`);
	assert.deepEqual(await notices(),
		[`Overdue schedules: reports / ${STOPPED} (by 15 min)`, unread]);
	await save('queues');
	assert.deepEqual(await page.locator('tr:has(.badge.bad) .name').allInnerTexts(),
		['payments / g', 'imports / g']);
	await shows(/payments \/ g\s+critical: failing/);
	// These two are older, but only late by a pause or a limit.
	await shows(/imports \/ g[^]*on-hold \/ g\s+critical: paused[^]*metered \/ g\s+critical: rate/);
	assert.equal(await page.locator('.message.bad').count(), 0);
	await checkPhone(page, save);
	await follow('payments / g');
	await save('outage');
	await shows(/No job has finished for 15min[^]*Oldest job\s+15 min\s+waits for a retry/);
	await shows(/Jobs\s+Latest failures from\s+To/);
	await follow('paymnets');
	await save('undeclared');
	await shows(/248 entries/);

	await follow('Schedules');
	await save('schedules');
	await shows(/overdue[^]*every 1 s[^]*daily\s+ok\s+cron 0 3 [^]*legacy\s+unknown[^]*every 90 s/);
	await page.setViewportSize({ width: 360, height: 900 });
	await follow(`reports / ${STOPPED}`);
	await save('phone');
	assert.equal(await page.evaluate('document.documentElement.scrollWidth'), 360);
	await pool.query(await page.innerText('tbody code'));
	await pool.query("SELECT stream.xqueue('paymnets', 'g')");
	assert.deepEqual(await notices(), []);

	await pool.query(
		"SELECT stream.xadd_json('log:periodic:' || n, '1') FROM generate_series(1, 7) n");
	assert.match((await notices()).join(), /^Streams that .*: log:periodic:7 .* and 2 more$/);

	// This role lists all streams, but reads only the states that a library has granted to it.
	await page.goto(watcher.url);
	await page.goto(`${watcher.origin}/schedules`);
	await shows(/daily\s+ok[^]*legacy\s+unknown\s+Your role cannot read its state/);
	await Promise.all([page.close(), pool.end()]);
}

module.exports = { run };
