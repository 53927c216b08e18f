// No form loses an edit or a job, acts twice, or speaks of options and functions.
const assert = require('node:assert/strict');
const { setTimeout: pause } = require('node:timers/promises');
const { addJobs, fail, jobs, scenario, sql, Tab } = require('./desk.cjs');
const { patience, startConsole } = require('./harness.cjs');

const JARGON = /\w_[a-z]|\w\(\)|\{"|maxage|maxlen|DELREF/;

const options = (stream, grp = null) => sql(`SELECT options::text FROM stream.options
	WHERE stream = $1::text AND grp IS NOT DISTINCT FROM $2`, stream, grp);
const length = (stream) => sql('SELECT stream.xlen($1)', stream);
const coalesce = (stream, n) => sql(
	"SELECT stream.xcoalesce($1, stream.pack_text($2), 'k', '2100-01-01')", stream, `{"n": ${n}}`);
const scheduled = (stream) =>
	sql("SELECT fields ->> 'n' FROM stream.delayed WHERE stream = $1::text", stream);

// Presses the button of the form that has the last of these fields, after ticking its boxes.
async function save(tab, fields) {
	const form = `form:has([name="${Object.keys(fields).at(-1)}"])`;

	await tab.fill(fields);
	for (const box of await tab.page.locator(`${form} [type=checkbox]:required`).all())
		await box.check();
	await tab.click(/^Save/, form);
}

// The request of the first click is under way when the second is sent, and its answer is lost.
async function doubleClick(tab, text) {
	await tab.control(text).evaluate((button) => { button.form.id = 'clicked'; });
	const { url, form } = await tab.page.locator('#clicked').evaluate((element) =>
		({ url: element.action, form: [...new FormData(element)] }));
	// Browsers send CRLF.
	const fields = form.map(([field, text]) => [field, text.replaceAll('\n', '\r\n')]);
	const [{ name, value }] = await tab.page.context().cookies();
	const first = fetch(url, {
		method: 'POST', body: new URLSearchParams(fields), redirect: 'manual',
		headers: { origin: new URL(url).origin, cookie: `${name}=${value}` },
	});

	await Promise.all([first, tab.click(text)]);
	assert.equal((await first).status, 303);
}

// Retention by age is a background task, which may be late by 1% of the age.
async function awaitLength(stream, expected) {
	for (let i = 0; i < patience * 20 && await length(stream) !== expected; i++) await pause(50);
	assert.equal(await length(stream), expected);
}

// --- A form acts on what it showed ---

scenario('an editor is refused, and keeps its text, once the job has changed', async (tab) => {
	await addJobs('edited', 0);
	const job = { stream: 'edited', state: 'delayed', id: await coalesce('edited', 1) };
	const other = await Tab.open();

	await Promise.all([tab.visit('/correct', job), other.visit('/correct', job)]);
	await save(other, { payload: '{"n": 2}' });
	await other.page.close();
	await save(tab, { payload: '{"n": 3}' });
	assert.equal(await scheduled('edited'), '2');
	await tab.shows(/The job has changed[^]*"n": 2/);
	assert.equal(await tab.field('payload').inputValue(), '{"n": 3}');

	await coalesce('edited', 4);
	await tab.click('Save');
	assert.equal(await scheduled('edited'), '4');
	await tab.click('Save');
	assert.equal(await scheduled('edited'), '3');
});

scenario('Back to an old editor does not undo a later change', async (tab) => {
	await addJobs('revisited', 0);
	await tab.visit('/correct',
		{ stream: 'revisited', state: 'delayed', id: await coalesce('revisited', 1) });
	await save(tab, { payload: '{"n": 2}' });
	await coalesce('revisited', 3);
	await tab.back();
	await tab.click('Save');
	assert.equal(await scheduled('revisited'), '3');
});

scenario('a correction for all groups replaces the dead original in each', async (tab) => {
	await addJobs('twice', 1);
	await sql("SELECT stream.xgroup_declare('twice', 'other')");
	for (const grp of ['g', 'other']) await fail('twice', { grp });
	await tab.visit('/correct', { stream: 'twice', id: '1-0' });
	await tab.field('all_groups').check();
	await save(tab, { payload: '{"n": 2}' });
	assert.equal(await jobs('twice', "concat(waiting, ' ', dead)", 'other'), '1 0');
});

scenario('settings that have changed meanwhile are refused, with the edits kept', async (tab) => {
	await addJobs('stale', 210);
	await sql(`SELECT stream.xdeclare('stale', '{"refs": "ACKED"}')`);
	await tab.visit('/settings', { stream: 'stale' });
	await sql(`SELECT stream.xdeclare('stale', '{"refs": "DELREF"}')`);
	await save(tab, { maxlen: '10' });
	assert.equal(await options('stale'), '{"refs": "DELREF"}');
	await tab.shows(/settings have changed[^]*Changed meanwhile to: Delete any entry/);
	assert.equal(await tab.field('maxlen').inputValue(), '10');
});

scenario('Resume is refused if a timed pause has become one without end', async (tab) => {
	await addJobs('held', 0, { paused_until: '2100-01-01T00:00:00Z' });
	await tab.visit('/jobs', { stream: 'held' });
	await sql(`SELECT stream.xgroup_declare('held', 'g', '{"paused": true}')`);
	await tab.click('Resume');
	assert.equal(await jobs('held', 'paused'), 'true');
	await tab.click('Go back');
	await tab.click('Resume');
	assert.equal(await jobs('held', 'paused'), 'false');
});

scenario('a confirmation skips jobs whose state or payload has changed', async (tab) => {
	await addJobs('moving', 3);
	await tab.visit('/confirm', { stream: 'moving', state: 'waiting', action: 'discard' });
	await fail('moving', { count: 1 });
	await tab.click('Cancel 3 jobs');
	await tab.shows(/Cancelled 2 jobs. Skipped 1/);
	assert.equal(await jobs('moving', 'dead'), '1');

	const id = await coalesce('moving', 1);
	await tab.visit('/confirm', { stream: 'moving', state: 'delayed', action: 'discard', id });
	await coalesce('moving', 2);
	await tab.click('Cancel 1 job');
	assert.equal(await scheduled('moving'), '2');
});

scenario('the settings page has no other form, which would drop its edits', async (tab) => {
	await addJobs('alone', 0);
	await tab.visit('/settings', { stream: 'alone' });
	assert.deepEqual(await tab.page.locator('main button').allTextContents(), ['Save']);
});

scenario('one form saves a limit and the retention', async (tab) => {
	await addJobs('both', 0);
	await tab.visit('/settings', { stream: 'both' });
	await save(tab, { rate: '7', maxlen: '5,000' });
	assert.match(await options('both', 'g') + await options('both'), /"rate": 7.*"maxlen": 5000/);
	await tab.shows(/Saved. Rate limit: 7. Maximum entries: 5,000./);
});

scenario('a correction survives the end of its session', async (tab) => {
	const payload = '{\n  "n": "</textarea>&"\n}';
	const { url, origin } = await startConsole();
	const correct = async (id, site, logIn) => {
		await tab.visit('/correct', { stream: 'expired', id }, site);
		await tab.page.context().clearCookies();
		await save(tab, { payload });
		await logIn();
		assert.equal(await tab.field('payload').inputValue(), payload);
		await tab.click('Save and retry');
		await tab.shows(/Replaced job/);
	};

	await addJobs('expired', 2);
	await fail('expired');
	await tab.page.goto(url);
	try {
		await correct('1-0', origin, async () => {
			await tab.fill({ token: url });
			await tab.click('Log in');
		});
	} finally {
		await tab.page.context().clearCookies();
		await tab.visit('/');
		await tab.logIn();
	}
	await correct('2-0', undefined, () => tab.logIn());
});

// --- What destroys jobs counts them first ---

scenario('"Keep unfinished jobs" keeps parked jobs beyond the maximum age', async (tab) => {
	await addJobs('parked', 5);
	await fail('parked', { count: 2 });
	await sql("SELECT count(*) FROM stream.xconsume('parked', 'g', 'w', count => 3)");
	await tab.visit('/settings', { stream: 'parked' });
	await save(tab, { refs: { label: 'Keep unfinished jobs' }, maxage: '1s' });
	if (await tab.field('confirmed').first().getAttribute('value')) {
		await tab.shows(/Delete 3 entries\?[^]*Every group has finished/);
		await tab.click(/^Save and delete/);
	}
	await awaitLength('parked', '2');
	assert.equal(await jobs('parked', 'dead'), '2');
});

scenario('a limit that deletes unfinished jobs counts and shows them first', async (tab) => {
	const refs = { label: 'Delete any entry' };

	await addJobs('capped', 320);
	await sql("SELECT count(*) FROM stream.xconsume('capped', 'g', 'w', count => 20)");
	await fail('capped', { count: 1 });
	await sql("SELECT stream.xadd('capped', stream.fields('n', 'new'))");
	await tab.visit('/settings', { stream: 'capped' });
	await save(tab, { refs, maxlen: '290' });
	await tab.shows(/Delete 11 unfinished jobs\?[^]*deletes 31 entries/);
	await tab.click('Go back');
	await save(tab, { maxlen: '', maxbytes: '1' });
	await tab.shows(/Delete (2\d\d|30\d) unfinished jobs\?/);
	await tab.click('Go back');
	await save(tab, { rate: '9', maxbytes: '', maxage: '1 month' });
	await tab.shows(/Delete 300 unfinished jobs\?[^]*by g\.[^]*21-0\s+\{"n": 21\}[^]*And 295 more/);
	assert.deepEqual([await length('capped'), await options('capped')], ['321', '{}']);
	await tab.click('Save and delete 300 unfinished jobs');
	assert.match(await options('capped', 'g') + await options('capped'), /"rate": 9.*DELREF.*745h/);
});

scenario('consent to delete finished entries does not cover unfinished jobs', async (tab) => {
	await addJobs('consent', 3);
	await sql("SELECT count(*) FROM stream.xconsume('consent', 'g', 'w', count => 3)");
	await tab.visit('/settings', { stream: 'consent' });
	await save(tab, { refs: { label: 'Delete any entry' }, maxage: '1 day' });
	await tab.shows(/Delete 3 entries\?/);
	await sql("SELECT stream.xgroup_declare('consent', 'late')");
	await tab.click(/^Save and delete/);
	await tab.shows(/Delete 3 unfinished jobs\?[^]*by late/);
});

scenario('"Finished jobs: Delete" also deletes those that are finished already', async (tab) => {
	await addJobs('tidy', 5);
	await sql("SELECT count(*) FROM stream.xconsume('tidy', 'g', 'w', count => 3)");
	await tab.visit('/settings', { stream: 'tidy' });
	await save(tab, { delete_acked: { label: 'Delete' } });
	await tab.shows(/Delete 3 entries\?/);
	await tab.click('Save and delete 3 entries');
	assert.equal(await length('tidy'), '2');
});

scenario('zero is refused, since only an empty field means no limit', async (tab) => {
	await addJobs('zero', 0, { max_deliveries: 5, retry: '5min' });
	await sql(`SELECT stream.xdeclare('zero', '{"maxlen": 9, "maxage": "9 days"}')`);
	const stored = async () => await options('zero', 'g') + await options('zero');
	const before = await stored();

	for (const fields of [{ max_deliveries: '0' }, { maxlen: '0' }, { maxage: '0 days' },
		{ retry: '0s' }]) {
		await tab.visit('/settings', { stream: 'zero' });
		await save(tab, fields);
		assert.equal(await stored(), before);
		await tab.shows(/must be more than zero\.\s+Leave it empty for no limit/);
	}
});

scenario('a confirmation shows its search and the payloads, as text', async (tab) => {
	await addJobs('shown', 2);
	await sql(`SELECT stream.xadd_json('shown', '{"n": "<i>x"}')`);
	await fail('shown');
	await tab.visit('/confirm', { stream: 'shown', action: 'discard', field: 'n', value: '<i>x' });
	await tab.shows(/the field n is <i>x[^]*\{"n": "<i>x"\}/);
	await tab.visit('/confirm', { stream: 'shown', action: 'discard', id: '2-0' });
	await tab.shows(/\{"n": 2\}/);
});

// --- A repeated request gets the first one's answer ---

scenario('a double click acts once, and shows that result', async (tab) => {
	await addJobs('double', 4);
	await fail('double');
	await tab.visit('/correct', { stream: 'double', id: '1-0' });
	await doubleClick(tab, 'Save and retry');
	await tab.shows(/Replaced job 1-0/);
	await tab.lacks(/no longer|cannot|changed/i);
	await tab.visit('/confirm', { stream: 'double', action: 'discard' });
	await doubleClick(tab, 'Discard 3 jobs');
	await tab.shows(/Discarded 3 jobs/);
	assert.equal(await jobs('double', "concat(waiting, ' ', dead)"), '1 0');
	await tab.visit('/settings', { stream: 'double' });
	await tab.fill({ rate: '5' });
	await doubleClick(tab, /^Save/);
	await tab.shows(/Saved. Rate limit: 5/);
});

// Back can restore a page from the browser's cache, with its used token.
scenario('a form that is sent again after its result was seen acts again', async (tab) => {
	await addJobs('again', 1);
	await tab.visit('/jobs', { stream: 'again' });
	const token = tab.page.locator('form[action^="/pause"] [name=once]');
	const used = await token.inputValue();

	await tab.click('Pause');
	await tab.click('Resume');
	const deadline = Date.now() + patience * 1000;

	while (await jobs('again', 'paused') === 'false' && Date.now() < deadline) {
		await tab.visit('/jobs', { stream: 'again' });
		await token.evaluate((input, value) => { input.value = value; }, used);
		await tab.click('Pause');
	}
	assert.equal(await jobs('again', 'paused'), 'true');
});

scenario('a repeated bulk retry goes on where the last one ended', async (tab) => {
	const retry = async (button) => {
		await tab.visit('/confirm', { stream: 'bulk', action: 'retry', cause: 'boom' });
		await tab.shows(new RegExp(button));
		await tab.click(button);
	};

	await addJobs('bulk', 11_000);
	await fail('bulk');
	await retry('Retry 10,000 jobs');
	await fail('bulk');
	await retry('Retry 1,000 jobs');
	assert.equal(await sql("SELECT min(id) FROM stream.xjobs_range('bulk', 'g', 'waiting')"),
		'10001-0');
	await retry('Retry 10,000 jobs');
	await sql("SELECT stream.xdrop('bulk')");
});

// --- A page speaks in its own labels ---

scenario('an invalid setting is marked, and explained by its label and unit', async (tab) => {
	await addJobs('invalid', 0);
	for (const [name, text, message] of [
		['maxage', '30', /"Maximum age" must be a duration with a unit, such as 30 days/],
		['backoff', '1s, soon', /"Backoff" must be a list of durations/],
		['rate_period', '2 years', /"Rate period" must be between 1 ms and 366 days/],
		['max_active', '99999999999', /"Concurrency limit" must be an integer from 1 to \d+\./],
	]) {
		await tab.visit('/settings', { stream: 'invalid' });
		await save(tab, { [name]: text });
		await tab.shows(message);
		await tab.lacks(JARGON);
		assert.equal(await tab.page.locator('[aria-invalid=true]').getAttribute('name'), name);
	}
});

scenario('ages and sizes come back as they were entered', async (tab) => {
	await addJobs('units', 0);
	await tab.visit('/settings', { stream: 'units' });
	for (const [maxage, maxbytes] of [['1 month', '1.5GB'], ['2 years', '1.1 MB'],
		['721 hours', '1,234,567']]) {
		await save(tab, { maxage, maxbytes });
		await tab.lacks(JARGON);
		assert.deepEqual(
			[await tab.field('maxage').inputValue(), await tab.field('maxbytes').inputValue()],
			[maxage, maxbytes.replace('5G', '5 G')]);
	}
});

scenario('a verdict names neither options nor functions', async (tab) => {
	await addJobs('worded-limit', 2, { max_active: 1 });
	await addJobs('worded-pause', 1, { paused_until: '2100-01-01T00:00:00Z' });
	await sql(`SELECT stream.xreadgroup('worded-limit', 'g', 'w');
		SELECT stream.xdeclare('worded-none', '{"delete_acked": true}')`);
	await tab.visit('/', { name: 'worded' });
	await tab.lacks(JARGON);
	await tab.shows(/concurrency limit/);
});

scenario('invalid JSON is marked, with its line', async (tab) => {
	await addJobs('syntax', 1);
	await tab.visit('/correct', { stream: 'syntax', state: 'waiting', id: '1-0' });
	await save(tab, { payload: '\n{"a": 1,\n"b": oops\n}' });
	await tab.shows(/not valid JSON\.\s+Line 3: .*oops/);
	assert.equal(await tab.page.locator('[aria-invalid=true]').inputValue(),
		'\n{"a": 1,\n"b": oops\n}');
});
