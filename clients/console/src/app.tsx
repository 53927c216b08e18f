// The routes, and the checks that every request passes.
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { type Context, Hono } from 'hono';
import { bodyLimit } from 'hono/body-limit';
import { secureHeaders } from 'hono/secure-headers';
import { type Action, discard, pause, rerun, resume, retry } from './actions.js';
import { transaction } from './database.js';
import { correct } from './editor.js';
import { forgetOutcome, runOnce } from './form.js';
import { Alert, render } from './layout.js';
import { addLogin } from './login.js';
import { closedPage } from './pages/closed.js';
import { confirmPage } from './pages/confirm.js';
import { correctPage } from './pages/correct.js';
import { draftPage, lostDraftPage } from './pages/draft.js';
import { jobPage } from './pages/job.js';
import { jobsPage } from './pages/jobs.js';
import { queuePage } from './pages/queue.js';
import { queuesPage } from './pages/queues.js';
import { rerunPage } from './pages/rerun.js';
import { schedulesPage } from './pages/schedules.js';
import { settingsPage } from './pages/settings.js';
import { streamPage } from './pages/stream.js';
import { streamsPage } from './pages/streams.js';
import { MAX_EDIT_BYTES } from './payload.js';
import { Declined, describe, Problem, Question } from './problem.js';
import {
	amend, type Config, type Env, link, localPath, type Outcome, type Page, type Params, parse,
	type Request,
} from './request.js';
import { saveSettings } from './save-settings.js';
import { blankSearch } from './scan.js';

type PageOf = (request: Request) => Page | Promise<Page>;

const PAGES: Record<string, PageOf> = {
	'/': queuesPage,
	'/schedules': schedulesPage,
	'/streams': streamsPage,
	'/stream': streamPage,
	'/queue': queuePage,
	'/settings': settingsPage,
	'/jobs': jobsPage,
	'/job': jobPage,
	'/confirm': confirmPage,
	'/correct': correctPage,
	'/rerun': rerunPage,
};

const ACTIONS: Record<string, Action> = {
	pause, resume, retry, rerun, discard, correct, settings: saveSettings,
};

/** The pages whose forms are posted to their own address, and hold text that must not be lost. */
const EDITORS = ['/correct', '/settings'];

const ASSETS: [path: string, type: string, file: string | URL][] = [
	['/pico.css', 'text/css',
		createRequire(import.meta.url).resolve('@picocss/pico/css/pico.indigo.min.css')],
	['/console.css', 'text/css', new URL('../assets/console.css', import.meta.url)],
	['/icon.svg', 'image/svg+xml', new URL('../assets/icon.svg', import.meta.url)],
];

const TITLES: Record<number, string> = {
	400: 'Invalid request', 401: 'Not logged in', 403: 'Not allowed', 404: 'Not found',
	409: 'Not possible now', 413: 'Too large', 503: 'Unavailable',
};

const queryOf = (c: Context): Params => parse(new URL(c.req.url).search);

/** Without done, which names an outcome, and which the page's own links must not repeat. */
const addressOf = (c: Context): string => link(c.req.path, { ...queryOf(c), done: undefined });

function addGuards(app: Hono<Env>, { origins }: Config): void {
	const hosts = origins.map((origin) => new URL(origin).host);

	app.use(secureHeaders({
		contentSecurityPolicy: {
			defaultSrc: ["'none'"], styleSrc: ["'self'"], imgSrc: ["'self'", 'data:'],
			formAction: ["'self'"], frameAncestors: ["'none'"], baseUri: ["'none'"],
		},
		// Under no-referrer, browsers would send "Origin: null" with our own forms.
		referrerPolicy: 'same-origin',
		strictTransportSecurity: false,
	}));
	app.use(async (c, next) => {
		c.header('Cache-Control', 'no-store');
		if (!hosts.includes(c.req.header('host') ?? ''))
			return c.text('Unknown host. Start the console with --origin to allow it.', 403);
		if (c.req.method === 'POST' && !origins.includes(c.req.header('origin') ?? ''))
			throw new Problem(403, 'The request came from another site.', 'Nothing was changed.');
		return next();
	});
	// Indentation and percent-encoding enlarge an edited payload.
	app.use(bodyLimit({
		maxSize: 128 * MAX_EDIT_BYTES,
		onError: () => { throw new Problem(413, 'The form is too large.'); },
	}));
}

async function show(c: Context<Env>, config: Config, page: PageOf, params: Params,
	{ notice, problem }: Pick<Request, 'notice' | 'problem'> = {}): Promise<Response> {
	const session = c.get('session');
	const html = await transaction(config, session.login, 'read', async (db) => {
		const request = { db, config, params, session, here: addressOf(c), notice, problem };

		return render(await closedPage(request) ?? await page(request),
			{ path: c.req.path, params, server: db.server, session, notice, problem });
	});

	return c.html(html, problem?.status);
}

/** Shows an editor again with the fields that were submitted, or at least keeps those. */
async function showEdits(c: Context<Env>, config: Config, fields: Params,
	problem: Problem): Promise<Response> {
	const query = queryOf(c);
	const session = c.get('session');

	try {
		return await show(c, config, PAGES[c.req.path]!, { ...fields, ...query }, { problem });
	} catch (error) {
		const why = describe(error);
		// Our own 409 says that the job has moved on.  The server's can pass, as a lock does.
		const lost = why.status === 404 || (why === error && why.status === 409);

		return lost
			? c.html(render(lostDraftPage(query, fields, why.status !== 404),
				{ session, problem: why }), why.status)
			: c.html(render(draftPage(addressOf(c), query, fields), { session, problem }),
				problem.status);
	}
}

async function get(c: Context<Env>, config: Config, page: PageOf): Promise<Response> {
	const session = c.get('session');
	const { draft } = session;
	const { keep, done = '', ...params } = queryOf(c);

	// Spaces around a filter usually come from pasting.
	if (params.name) params.name = params.name.trim();
	// See SearchForm.
	if (keep !== undefined) return c.redirect(link(c.req.path, { ...parse(keep), ...params }));
	if (draft?.to === addressOf(c)) {
		session.draft = undefined;
		return showEdits(c, config, draft.fields, new Problem(409, 'Nothing has been saved yet.',
			'Your session had ended. Check your changes, and save them again.'));
	}
	const blank = blankSearch(params);

	// A list shows the message above its search form.  A confirmation raises it.
	if (blank && page !== confirmPage)
		return show(c, config, page, { ...params, field: undefined, value: undefined },
			{ problem: blank });
	// The notice of an action lasts until the next refresh.
	if (params.refresh) c.header('Refresh', done ? `10; url=${link('', params)}` : '10');
	const outcome = await session.outcomes.get(done)?.catch(() => undefined);
	const response = await show(c, config, page, params, { notice: outcome?.notice });

	if (outcome) forgetOutcome(session, done);
	return response;
}

/** Runs an action and logs its outcome, but no payload. */
async function perform(c: Context<Env>, config: Config, action: Action,
	params: Params): Promise<Outcome> {
	const session = c.get('session');
	let role = session.login?.user;
	const log = (outcome: object) => console.log(JSON.stringify({
		time: new Date(), role, action: c.req.path.slice(1),
		stream: params.stream, group: params.grp, id: params.id, ...outcome,
	}));

	try {
		const outcome = await transaction(config, session.login, 'write', (db) => {
			role = db.server.role;
			return action({ db, config, params, session, here: addressOf(c) });
		});

		log({ result: outcome.notice });
		return outcome;
	} catch (error) {
		if (!(error instanceof Question || error instanceof Declined))
			log({ failed: describe(error).status });
		throw error;
	}
}

async function post(c: Context<Env>, config: Config, action: Action): Promise<Response> {
	const fields = parse(await c.req.text());
	const params = { ...fields, ...queryOf(c) };

	try {
		const [done, { next }] = await runOnce(c.get('session'), c.req.path, params,
			() => perform(c, config, action, params));

		return c.redirect(amend(next, { done }), 303);
	} catch (error) {
		if (error instanceof Question)
			return c.html(render(error.page, { session: c.get('session') }));
		if (!EDITORS.includes(c.req.path)) throw error;
		return showEdits(c, config, fields, describe(error));
	}
}

/** The routes and pages know only paths without the prefix.  It is added to each response. */
function addPrefix(app: Hono<Env>, prefix: string): void {
	app.use(async (c, next) => {
		await next();
		const location = c.res.headers.get('Location');

		if (location) c.header('Location', prefix + location);
		// Quotes in text and in values are escaped, so this matches only our own attributes.
		if (c.res.headers.get('Content-Type')?.startsWith('text/html'))
			c.res = new Response(
				(await c.res.text()).replace(/ (href|action|src)="\//g, ` $1="${prefix}/`), c.res);
	});
}

function pathOf(url: string, prefix: string): string {
	const { pathname } = new URL(url);

	return `${pathname}/`.startsWith(`${prefix}/`) ? pathname.slice(prefix.length) || '/'
		: pathname;
}

export function createApp(config: Config): Hono<Env> {
	const app = new Hono<Env>({ getPath: (request) => pathOf(request.url, config.prefix) });

	// A load balancer has no session, and may use any host name.
	app.get('/healthz', (c) => c.text('ok\n', 200, { 'Cache-Control': 'no-store' }));
	if (config.prefix) addPrefix(app, config.prefix);
	addGuards(app, config);
	for (const [path, type, file] of ASSETS) {
		const content = readFileSync(file, 'utf8');
		app.get(path, (c) =>
			c.body(content, 200, { 'Content-Type': type, 'Cache-Control': 'max-age=600' }));
	}
	addLogin(app, config, EDITORS);

	for (const [path, page] of Object.entries(PAGES)) app.get(path, (c) => get(c, config, page));
	for (const [name, action] of Object.entries(ACTIONS))
		app.post(`/${name}`, (c) => post(c, config, action));

	app.notFound(() => { throw new Problem(404, 'There is no such page.'); });
	app.onError((error, c) => {
		const problem = describe(error);
		const session = c.get('session');
		const { back } = queryOf(c);
		const body = <>
			<Alert problem={problem} />
			{session && <a href={localPath(back)}>{back ? 'Go back' : 'Back to the queues'}</a>}
		</>;

		if (problem.status === 500) console.error(error);
		return c.html(
			render({ title: TITLES[problem.status] ?? 'Error', body }, session && { session }),
			problem.status);
	});
	return app;
}
