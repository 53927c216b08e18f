// Pages say what is true, and lead to where the user needs to go.
const assert = require('node:assert/strict');
const { addJobs, fail, scenario, sql } = require('./desk.cjs');

const range = (first, last) => Array.from({ length: Math.abs(last - first) + 1 },
	(_, i) => `${first + Math.sign(last - first) * i}-0`);

// Its dead jobs move to the dead-letter queue, and leave the stream.
async function addLetters(stream, n) {
	await addJobs(stream, n, { max_deliveries: 9, dead_letter: `${stream}-dead` });
	await fail(stream);
	await sql(`SELECT stream.xreclaim('${stream}', 'g', '0'); SELECT stream.xtrim('${stream}', 0)`);
}

const schedule = (stream, n, at = '2100-01-01') =>
	sql('SELECT stream.xschedule($1, stream.pack_text($2), $3)', stream, `{"n": ${n}}`, at);

scenario('discarding the only job of the last page shows the previous page', async (tab) => {
	await addJobs('last', 26);
	await fail('last');
	await tab.visit('/jobs', { stream: 'last', state: 'dead', after: '25-0' });
	await tab.click('Discard');
	await tab.click('Discard 1 job');
	assert.deepEqual(await tab.ids(), range(1, 25));
});

scenario('a job that leaves its id is followed by the outcome and its queue', async (tab) => {
	const outcome = async () => {
		await tab.lacks(/unknown|never added/);
		await tab.click('moved / g');
		await tab.shows(/Showing \d waiting job/);
	};

	await addLetters('moved', 1);
	await tab.visit('/job', { stream: 'moved', id: '1-0' });
	await tab.click('Retry');
	await tab.shows(/Requeued 1 job/);
	await outcome();

	await tab.visit('/job', { stream: 'moved', id: await schedule('moved', 2) });
	await tab.click('Run now');
	await tab.click('Run 1 job');
	await tab.shows(/Requeued 1 job/);
	await sql("SELECT FROM stream.xread('moved', $1, block => '3 min')",
		await sql("SELECT min(id) FROM stream.xrange('moved')"));
	await tab.page.reload();
	await outcome();
});

scenario('"Run now" on a stale page does not revive a cancelled job', async (tab) => {
	await addJobs('withdrawn', 1, { backoff: ['1h'] });
	await fail('withdrawn', { mode: 'FAIL' });
	await tab.visit('/job', { stream: 'withdrawn', id: '1-0' });
	await sql("SELECT stream.xcancel('withdrawn', 'g', '1-0')");
	await tab.click('Run now');
	await tab.shows(/has changed since you opened the page/);
	await tab.visit('/job', { stream: 'withdrawn', id: '1-0' });
	await tab.shows(/cancelled\s+Cancelled, discarded/);
	await tab.lacks(/Run now/);
});

scenario('a badge says failing, paused or limited at once', async (tab) => {
	const row = (name) => `tr:has(a[href*="badge-${name}&"])`;

	await sql(`SELECT stream.xgroup_declare('badge-' || name, 'g', options::jsonb),
			stream.xadd('badge-' || name, stream.fields('n', n))
		FROM (VALUES ('fails', '{"backoff": ["1h"]}'), ('paused', '{"paused": true}'),
			('rate', '{"rate": 1, "rate_period": "1 day"}'), ('narrow', '{"max_active": 1}'),
			('well', '{}')) q(name, options), generate_series(1, 6) n`);
	await sql(`SELECT FROM stream.xconsume('badge-fails', 'g', 'w', count => 1);
		SELECT stream.xreadgroup(key, 'g', 'w')
		FROM unnest('{badge-rate,badge-narrow}'::text[]) key`);
	await fail('badge-fails', { mode: 'FAIL' });
	await tab.visit('/', { name: 'badge-' });
	for (const [name, badge] of [['fails', 'failing'], ['paused', 'paused'], ['well', 'ok'],
		['rate', 'limited: rate limit'], ['narrow', 'limited: concurrency limit']])
		assert.deepEqual(await tab.page.locator(`${row(name)} .badge`).allInnerTexts(), [badge]);
	await tab.shows(/Need attention 1\b/);
	assert.equal(await sql(`SELECT string_agg(DISTINCT status, ' ') FROM stream.health
		WHERE stream LIKE 'badge-%'`), 'ok');
});

scenario('a search has one list for all states, and a tab keeps it', async (tab) => {
	await addJobs('sought', 12);
	await fail('sought', { count: 2 });
	const delayed = await schedule('sought', 77);

	await tab.visit('/stream', { stream: 'sought', field: 'n', value: '77' });
	await tab.lacks(/No match|Leave the field empty/);
	assert.deepEqual(await tab.ids(), [delayed]);

	await tab.visit('/jobs', { stream: 'sought', state: 'active' });
	await tab.fill({ value: ': 1' });
	await tab.click('Search');
	await tab.shows(/10-0\s+waiting[^]*1-0\s+dead/);
	await tab.click(/^Dead/);
	assert.deepEqual(await tab.ids(), ['1-0']);
	await tab.visit('/jobs', { stream: 'sought', state: 'dead', field: 'n', value: '77' });
	await tab.lacks(/Leave the field empty/);
	await tab.click('Search all states');
	assert.deepEqual(await tab.ids(), [delayed]);
});

scenario('the pages of a growing log skip no entry', async (tab) => {
	await addJobs('log', 60);
	await tab.visit('/stream', { stream: 'log' });
	await tab.click(/^Older/);
	await sql(`SELECT stream.xadd('log', stream.fields('n', n), n || '-0')
		FROM generate_series(61, 99) n`);
	await tab.shows(/Newer/);
	for (const [label, first, last] of [['Newer', 60, 36], ['Newer', 85, 61], ['Oldest', 25, 1],
		['Newest', 99, 75]]) {
		await tab.click(label);
		assert.deepEqual(await tab.ids(), range(first, last), label);
	}
});

scenario('jobs page both ways, also across gaps in time', async (tab) => {
	const ids = (first, last) => range(first, last).map((id) => id.replace('-', '00000-'));

	await sql(`SELECT stream.xgroup_declare('paged', 'g');
		SELECT stream.xadd('paged', stream.fields('n', n), n || '00000-0')
		FROM generate_series(1, 60) n`);
	await tab.visit('/jobs', { stream: 'paged' });
	await tab.shows(/Newest/);
	for (const [label, first, last] of [['Newest', 36, 60], ['Older', 11, 35], ['Oldest', 1, 25],
		['Newer', 26, 50]]) {
		await tab.click(label);
		assert.deepEqual(await tab.ids(), ids(first, last), label);
	}
});

scenario('delayed and snoozed jobs are listed by due time', async (tab) => {
	await addJobs('due', 1);
	await sql(`SELECT stream.xnack('due', 'g', 'SILENT', id, delay => '60 hours')
		FROM stream.xreadgroup('due', 'g', 'w')`);
	const ids = (await sql(`SELECT string_agg(id::text, ' ' ORDER BY n) FROM (
		SELECT n, stream.xschedule('due', stream.fields('n', n), now() + n * interval '1 day') AS id
		FROM generate_series(55, 1, -1) n) job`)).split(' ');

	ids.splice(2, 0, '1-0');
	await tab.visit('/jobs', { stream: 'due', state: 'delayed' });
	assert.deepEqual(await tab.ids(), ids.slice(0, 25));
	for (const [label, first] of [['Later', 25], ['Latest', 31], ['Earlier', 6]]) {
		await tab.click(label);
		assert.deepEqual(await tab.ids(), ids.slice(first, first + 25), label);
	}
});

scenario('a dead letter links to its job', async (tab) => {
	await addLetters('posted', 1);
	await tab.visit('/stream', { stream: 'posted-dead', field: 'n', value: '1' });
	await tab.shows(/Dead letter of job 1-0 in posted/);
	await tab.click(/./, 'td.id');
	await tab.click('job 1-0 in posted');
	await tab.shows(/Job 1-0[^]*dead[^]*Correct and retry/);
});

scenario("an error keeps its lines, and a job's page fits 1,024 pixels", async (tab) => {
	const [grp, reason] = ['invoice-mailers', 'HTTP 503\nat send (mail.js)\nat main (app.js)'];

	await sql(`SELECT stream.xgroup_declare('wide', $1, '{"backoff": ["10d"]}'),
		stream.xgroup_declare('wide', 'g')`, grp);
	const id = await sql("SELECT stream.xadd_json('wide', '1')");
	await fail('wide', { grp, mode: 'FAIL', reason });
	await fail('wide');
	await tab.page.setViewportSize({ width: 1024, height: 768 });
	await tab.visit('/job', { stream: 'wide', id });
	assert.deepEqual([(await tab.text()).includes(reason),
		await tab.page.evaluate('document.documentElement.scrollWidth')], [true, 1024]);
});

scenario('the name filter ignores spaces around the name', async (tab) => {
	await addJobs('padded', 1);
	for (const path of ['/', '/streams']) {
		await tab.visit(path, { name: '  padded  ' });
		assert.equal(await tab.page.locator('tbody tr').count(), 1, path);
	}
});

scenario('an action leaves the refresh on', async (tab) => {
	await addJobs('fresh', 3);
	await fail('fresh');
	for (const [path, ...labels] of [['/queue', 'Pause'], ['/jobs', 'Retry'],
		['/job', 'Correct and retry', 'Save and retry'],
		['/queue', 'Retry this one', 'Retry 1 job']]) {
		await tab.visit(path, { stream: 'fresh', id: path === '/job' ? '2-0' : '', refresh: '1' });
		for (const label of labels) await tab.click(label);
		await tab.shows(/Stop refreshing/);
	}
	await tab.visit('/');
});

scenario('a rate-limited queue stays limited between two reads', async (tab) => {
	const read = () => sql("SELECT count(*) FROM stream.xconsume('metered', 'g', 'w')");

	await addJobs('metered', 50, { rate: 1, rate_period: '500ms', target: '1 day' });
	await sql("SELECT FROM stream.xconsume('metered', 'g', 'w', block => '1min')");
	while (await read() !== '0');
	await sql("CALL stream.xwaitgroup('metered', 'g', '1min')");
	await tab.visit('/queue', { stream: 'metered' });
	await tab.shows(/rate limit/, '.verdict');
});

scenario("a stream's search lists each dead job once, with its state", async (tab) => {
	const seen = [];

	await addJobs('twins', 60, { max_deliveries: 9, dead_letter: 'twins-dead' });
	await fail('twins');
	await sql("SELECT stream.xreclaim('twins', 'g', '0')");
	await tab.visit('/stream', { stream: 'twins', field: 'n' });
	for (;;) {
		const ids = await tab.ids();

		seen.push(...ids);
		assert.equal(await tab.page.locator('td .badge.bad').count(), ids.length);
		if (await tab.control('Continue searching').count() === 0) break;
		await tab.click('Continue searching');
	}
	assert.deepEqual(seen.sort(), range(1, 60).sort());
});

scenario('Newer repeats no entry on the top page', async (tab) => {
	await addJobs('top', 30);
	await tab.visit('/stream', { stream: 'top' });
	await tab.click('Oldest');
	await tab.click('Newer');
	assert.deepEqual(await tab.ids(), range(30, 26));
	await tab.click('Older');
	assert.deepEqual(await tab.ids(), range(25, 1));
});

scenario("a queue's search leads to a job that has succeeded", async (tab) => {
	await addJobs('done', 1);
	await sql("SELECT FROM stream.xconsume('done', 'g', 'w')");
	await tab.visit('/jobs', { stream: 'done', field: 'n', value: '1' });
	await tab.shows(/No match among the unfinished jobs/);
	await tab.click('Search the stream');
	assert.deepEqual(await tab.ids(), ['1-0']);
});

scenario('schedules are found by their name, show their times, and need attention', async (tab) => {
	await sql(`SELECT stream.xadd('bills:periodic:monthly', stream.fields('definition',
		'every 1000', 'last', '1700000000000', 'next', '1700000001000'))`);
	await tab.visit('/schedules', { name: 'bills / month' });
	await tab.shows(/bills \/ monthly[^]*2023-11-1\d \d\d:\d\d:20[^]*2023-11-1\d \d\d:\d\d:21/);
	await tab.visit('/', { name: 'bills', show: 'attention' });
	await tab.shows(/Need attention 1\b[^]*bills \/ monthly\s+overdue/);
});

// These are the jobs 1-0 and so on, with one letter each in the field k.
const addKeyed = (stream, letters, options) => sql(`
	SELECT stream.xgroup_declare('${stream}', 'g', '${JSON.stringify(options)}');
	SELECT stream.xadd('${stream}', stream.pack_json(jsonb_build_object('to', jsonb_build_object(
		'k', k))), n || '-0') FROM string_to_table('${letters}', NULL) WITH ORDINALITY t(k, n)`);

const rowsOf = async (tab, title) =>
	(await tab.page.locator(`section:has(h2:text("${title}")) tbody tr`).allInnerTexts())
		.map((text) => text.replace(/\s+/g, ' ').trim());

scenario('blocked keys are listed, the oldest first, with the job that holds each', async (tab) => {
	await addKeyed('keyed', 'zaxaazff', { order_key: 'to.k', backoff: ['1h'] });
	await fail('keyed', { mode: 'FAIL', count: 3 });
	await tab.visit('/queue', { stream: 'keyed' });
	assert.match((await rowsOf(tab, 'Blocked keys')).join('|'),
		/^z 1-0 retrying [^|]* 1 boom\|a 2-0 retrying [^|]* 2 boom$/);
	await tab.click('1-0');
	await tab.shows(/Job 1-0[^]*Run now/);
});

scenario('throttled tenants are listed, and no others', async (tab) => {
	for (const [stream, limit, rows] of [
		['rated', { rate_per_key: 1, rate_period: '1d' },
			/^z tenant rate limit 3-0 waiting [^|]* 2\|a tenant rate limit 4-0 waiting [^|]* 1$/],
		['full', { max_active_per_key: 1 },
			/^z tenant limit 1-0 active [^|]* 2\|a tenant limit 2-0 active [^|]* 1$/],
	]) {
		await addKeyed(stream, 'zazaz', { fair_key: 'to.k', ...limit });
		await sql("SELECT count(*) FROM stream.xreadgroup($1, 'g', 'w', count => 9)", stream);
		await sql(`SELECT stream.xadd_json($1, '{"to": {"k": "free"}}')`, stream);
		await tab.visit('/queue', { stream });
		assert.match((await rowsOf(tab, 'Throttled tenants')).join('|'), rows);
	}
});
