// What the scenarios of on-call.cjs share: a console, a tab that is logged in, and the database.
const assert = require('node:assert/strict');
const pg = require('pg');
const { patience, report, startBrowser, startConsole } = require('./harness.cjs');

const scenarios = [];
let db, site, context, first;

const sql = async (text, ...values) =>
	String([await db.query({ text, values, rowMode: 'array' })].flat().at(-1).rows[0]?.[0]);

async function connect() {
	db = new pg.Client();
	db.on('error', () => undefined);
	await db.connect();
}

class Tab {
	constructor(page) {
		this.page = page;
	}

	static async open() {
		return new Tab(await context.newPage());
	}

	// Every scenario calls its group g.
	visit(path, params, origin = site.origin) {
		return this.page.goto(`${origin}${path}?${new URLSearchParams({ grp: 'g', ...params })}`);
	}

	async navigate(action) {
		await Promise.all([this.page.waitForEvent('load'), action()]);
	}

	// The page must come from the back/forward cache, with its old forms.
	async back() {
		const cdp = await context.newCDPSession(this.page);

		await cdp.send('Page.enable');
		const arrived = new Promise((resolve) => cdp.once('Page.frameNavigated', resolve));
		await cdp.send('Runtime.evaluate', { expression: 'history.back()' });
		assert.equal((await arrived).type, 'BackForwardCacheRestore');
		await cdp.detach();
	}

	// The first link or button in the scope whose text matches.
	control(text, scope = 'main') {
		return this.page.locator(`${scope} :is(a, button)`).filter({
			hasText: typeof text === 'string' ? new RegExp(`^\\s*${text}\\s*$`) : text,
		}).first();
	}

	click(text, scope) {
		return this.navigate(() => this.control(text, scope).dispatchEvent('click'));
	}

	field(name) {
		return this.page.locator(`[name="${name}"]`);
	}

	async fill(fields) {
		for (const [name, text] of Object.entries(fields))
			await (typeof text === 'string' ? this.field(name).fill(text)
				: this.field(name).selectOption(text));
	}

	text(selector = 'main') {
		return this.page.innerText(selector);
	}

	async shows(pattern, selector) {
		assert.match(await this.text(selector), pattern);
	}

	async lacks(pattern) {
		assert.doesNotMatch(await this.text(), pattern);
	}

	ids() {
		return this.page.locator('td.id > a').allInnerTexts();
	}

	async logIn() {
		await this.fill({ user: process.env.PGUSER, password: process.env.PGPASSWORD });
		await this.click('Log in');
	}
}

// The queue gets the jobs {"n": 1} and so on, whose ids are 1-0 and so on.
const addJobs = (stream, n, options = {}) => sql(`
	SELECT stream.xgroup_declare('${stream}', 'g', '${JSON.stringify(options)}');
	SELECT count(stream.xadd('${stream}', stream.pack_json(jsonb_build_object('n', n)), n || '-0'))
	FROM generate_series(1, ${n}) n`);

// The group's next jobs fail, or with FATAL die.  A count of 0 means all.
const fail = (stream, { grp = 'g', mode = 'FATAL', count = 0, reason = 'boom' } = {}) => sql(`
	SELECT stream.xnack($1, $2, $3, array_agg(id), reason => $5)
	FROM stream.xreadgroup($1, $2, 'w', count => $4)`, stream, grp, mode, count, reason);

const jobs = (stream, state, grp = 'g') =>
	sql(`SELECT ${state} FROM stream.queues WHERE stream = $1::text AND grp = $2`, stream, grp);

const scenario = (name, steps) => scenarios.push({ name, run: () => steps(first) });

async function run() {
	let browser;

	[site, browser] = await Promise.all([startConsole(['--shared']),
		startBrowser({ backForwardCache: true }), connect()]);
	context = await browser.newContext();
	context.setDefaultTimeout(patience * 1000);
	first = await Tab.open();
	await first.visit('/');
	await first.logIn();
	await report(scenarios, browser);
}

module.exports = { addJobs, connect, fail, jobs, run, scenario, sql, Tab };
