// The routes, and the checks that every request passes.
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { type Context, Hono } from 'hono';
import { bodyLimit } from 'hono/body-limit';
import { secureHeaders } from 'hono/secure-headers';
import { type Action, correct, discard, pause, resume, retry } from './actions.js';
import { transaction } from './database.js';
import { Alert, render } from './layout.js';
import { addLogin } from './login.js';
import { closedPage } from './pages/closed.js';
import { confirmPage } from './pages/confirm.js';
import { correctPage, draftPage } from './pages/correct.js';
import { jobPage } from './pages/job.js';
import { jobsPage } from './pages/jobs.js';
import { queuePage } from './pages/queue.js';
import { queuesPage } from './pages/queues.js';
import { schedulesPage } from './pages/schedules.js';
import { settingsPage } from './pages/settings.js';
import { streamPage } from './pages/stream.js';
import { streamsPage } from './pages/streams.js';
import { MAX_EDIT_BYTES } from './payload.js';
import { describe, Problem } from './problem.js';
import { type Config, type Env, link, type Page, type Params, type Request } from './request.js';
import { saveSettings } from './settings.js';

const PAGES: Record<string, (request: Request) => Promise<Page>> = {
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
};

const ACTIONS: Record<string, Action> = {
	pause, resume, retry, discard, correct, settings: saveSettings,
};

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

const parse = (query: string): Params => Object.fromEntries(new URLSearchParams(query));
const queryOf = (c: Context): Params => parse(new URL(c.req.url).search);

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

async function show(c: Context<Env>, config: Config, page: (request: Request) => Promise<Page>,
	params: Params, problem?: Problem): Promise<Response> {
	const session = c.get('session');
	const html = await transaction(config, session.login, 'read', async (db) => {
		const request = { db, config, params, session };

		return render(await closedPage(request) ?? await page(request),
			{ path: c.req.path, params, server: db.server, session, problem });
	});

	session.notice = undefined;
	return c.html(html, problem?.status);
}

/** Runs an action and logs its outcome, but no payload. */
async function act(c: Context<Env>, config: Config, action: Action): Promise<Response> {
	const session = c.get('session');
	const params = { ...parse(await c.req.text()), ...queryOf(c) };
	let role = session.login?.user;
	const log = (outcome: object) => console.log(JSON.stringify({
		time: new Date(), role, action: c.req.path.slice(1),
		stream: params.stream, group: params.grp, id: params.id, ...outcome,
	}));

	try {
		const { notice, next } = await transaction(config, session.login, 'write', (db) => {
			role = db.server.role;
			return action({ db, config, params, session });
		});
		log({ result: notice });
		session.notice = notice;
		return c.redirect(next, 303);
	} catch (error) {
		const problem = describe(error);

		log({ failed: problem.status });
		if (action === saveSettings) return show(c, config, settingsPage, params, problem);
		if (action !== correct) throw error;
		return show(c, config, correctPage, params, problem).catch(() =>
			c.html(render(draftPage(params), { session, problem }), problem.status));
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
	addLogin(app, config);

	for (const [path, page] of Object.entries(PAGES))
		app.get(path, async (c) => {
			const { keep, ...params } = queryOf(c);

			// See SearchForm.
			if (keep !== undefined) return c.redirect(link(path, { ...parse(keep), ...params }));
			if (params.refresh) c.header('Refresh', '10');
			return show(c, config, page, params);
		});
	for (const [name, action] of Object.entries(ACTIONS))
		app.post(`/${name}`, (c) => act(c, config, action));

	app.notFound(() => { throw new Problem(404, 'There is no such page.'); });
	app.onError((error, c) => {
		const problem = describe(error);
		const session = c.get('session');
		const body = <>
			<Alert problem={problem} />
			{session && <a href="/">Back to the queues</a>}
		</>;

		if (problem.status === 500) console.error(error);
		return c.html(
			render({ title: TITLES[problem.status] ?? 'Error', body }, session && { session }),
			problem.status);
	});
	return app;
}
