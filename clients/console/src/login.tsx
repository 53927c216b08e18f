// Sessions.  The cookie is a random token; a role's password stays in this process's memory.
import { createHash, randomBytes, timingSafeEqual } from 'node:crypto';
import { getConnInfo } from '@hono/node-server/conninfo';
import type { Context, Hono } from 'hono';
import { deleteCookie, getCookie, setCookie } from 'hono/cookie';
import { type Credentials, transaction } from './database.js';
import { Carried, remember } from './form.js';
import { Alert, render } from './layout.js';
import { describe, Problem, sqlState } from './problem.js';
import {
	type Config, type Env, link, localPath, type Params, parse, type Session,
} from './request.js';

const MAX_SESSIONS = 1000;

const digest = (text: string): Buffer => createHash('sha256').update(text).digest();

const logLogin = (c: Context, role: string | undefined, outcome: object): void =>
	console.log(JSON.stringify({
		time: new Date(), role: role?.slice(0, 63), action: 'login',
		address: getConnInfo(c).remote.address, ...outcome,
	}));

/** form has the fields of an earlier attempt.  draft is the body of a form that needs a session. */
function loginPage(c: Context, config: Config, next: string | undefined, { user, draft }: Params,
	problem?: Problem): Response | Promise<Response> {
	const body = (
		<form method="post" action={link('/login', { next })} class="card padded">
			{problem && <Alert problem={problem} />}
			{draft !== undefined &&
				<p>Your session has ended. Log in to get back to your unsaved changes.</p>}
			<Carried fields={{ draft }} />
			{config.token === undefined ? <>
				<label>
					PostgreSQL role
					<input name="user" value={user} autocomplete="username" autocapitalize="none"
						required autofocus />
				</label>
				<label>
					Password
					<input name="password" type="password" autocomplete="current-password"
						required />
				</label>
			</> : <label>
				Access token, or the address that the console printed
				<input name="token" type="password" autocomplete="off" required autofocus />
			</label>}
			<button type="submit">Log in</button>
		</form>
	);
	return c.html(render({ title: 'Log in', body }), problem?.status);
}

/** Returns the role's credentials, or nothing for a private console.  Raises an error if wrong. */
async function authenticate(config: Config,
	{ user = '', password = '', token = '' }: Params): Promise<Credentials | undefined> {
	if (config.token !== undefined) {
		if (timingSafeEqual(digest(token.split('=').at(-1)!.trim()), digest(config.token)))
			return undefined;
		throw new Problem(401, 'This console needs its access token.',
			'Open the address that stream-console printed when it started.');
	}
	// The driver replaces an empty value from the environment, and NUL ends a name.
	if ([user, password].some((value) => value === '' || value.includes('\0')))
		throw new Problem(401, 'Enter a role and its password.');
	await transaction(config, { user, password }, 'login', () => Promise.resolve());
	return { user, password };
}

/**
 * Adds the login pages, and requires a session for all routes that are added later.  What is
 * posted to one of the editors without a session travels through the login form.
 */
export function addLogin(app: Hono<Env>, config: Config, editors: string[]): void {
	const sessions = new Map<string, Session>();
	const isIdle = (session: Session) => Date.now() - session.lastUsed > config.idleMs;
	// Browsers share cookies between the ports of a host.
	const cookie = config.origin ? 'stream_console' : `stream_console_${config.port}`;
	const secure = config.shared || config.origin?.startsWith('https:');
	const path = config.prefix || '/';

	setInterval(() => {
		for (const [token, session] of sessions) if (isIdle(session)) sessions.delete(token);
	}, 10_000).unref();

	function open(c: Context, login?: Credentials, draft?: string): Response {
		const token = randomBytes(32).toString('hex');
		const next = localPath(c.req.query('next'));

		sessions.delete(getCookie(c, cookie) ?? '');
		remember(sessions, MAX_SESSIONS, token, {
			login, lastUsed: Date.now(), outcomes: new Map(), counted: new Map(),
			retriedUpTo: new Map(), draft: draft ? { to: next, fields: parse(draft) } : undefined,
		});
		// Lax lets a link from a chat keep the session.  Every POST is checked for its origin.
		setCookie(c, cookie, token, { httpOnly: true, sameSite: 'Lax', secure, path });
		logLogin(c, login?.user, { result: 'Logged in.' });
		return c.redirect(next, 303);
	}

	async function attempt(c: Context, form: Params): Promise<Response> {
		try {
			return open(c, await authenticate(config, form), form.draft);
		} catch (error) {
			const problem = sqlState(error) === '28P01'
				? new Problem(401, 'Wrong role or password.') : describe(error);

			logLogin(c, form.user, { failed: problem.status });
			return loginPage(c, config, c.req.query('next'), form, problem);
		}
	}

	app.get('/login', (c) => {
		const { next, token } = c.req.query();

		return config.token !== undefined && token !== undefined ? attempt(c, { token })
			: loginPage(c, config, next, {});
	});
	app.post('/login', async (c) => attempt(c, parse(await c.req.text())));

	app.post('/logout', (c) => {
		sessions.delete(getCookie(c, cookie) ?? '');
		deleteCookie(c, cookie, { secure, path });
		return c.redirect('/login', 303);
	});

	app.use(async (c, next) => {
		const session = sessions.get(getCookie(c, cookie) ?? '');

		if (!session || isIdle(session)) {
			const query = parse(new URL(c.req.url).search);
			const here = link(c.req.path, query);
			const wanted = c.req.method === 'GET' ? here : localPath(query.back);

			if (c.req.method === 'POST' && editors.includes(c.req.path))
				return loginPage(c, config, here, { draft: await c.req.text() });
			return c.redirect(link('/login', { next: wanted === '/' ? undefined : wanted }), 303);
		}
		session.lastUsed = Date.now();
		c.set('session', session);
		return next();
	});
}
