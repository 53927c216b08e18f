// Sessions.  The cookie is a random token; a role's password stays in this process's memory.
import { createHash, randomBytes, timingSafeEqual } from 'node:crypto';
import { getConnInfo } from '@hono/node-server/conninfo';
import type { Context, Hono } from 'hono';
import { deleteCookie, getCookie, setCookie } from 'hono/cookie';
import { type Credentials, transaction } from './database.js';
import { Alert, render } from './layout.js';
import { describe, Problem, sqlState } from './problem.js';
import { type Config, type Env, link, localPath, type Session } from './request.js';

const MAX_SESSIONS = 1000;

const digest = (text: string): Buffer => createHash('sha256').update(text).digest();

const logLogin = (c: Context, role: string | undefined, outcome: object): void =>
	console.log(JSON.stringify({
		time: new Date(), role: role?.slice(0, 63), action: 'login',
		address: getConnInfo(c).remote.address, ...outcome,
	}));

function loginPage(c: Context, user = '', problem?: Problem): Response | Promise<Response> {
	const body = (
		<form method="post" class="card padded">
			{problem && <Alert problem={problem} />}
			<label>
				PostgreSQL role
				<input name="user" value={user} autocomplete="username" autocapitalize="none"
					required autofocus />
			</label>
			<label>
				Password
				<input name="password" type="password" autocomplete="current-password" required />
			</label>
			<button type="submit">Log in</button>
		</form>
	);
	return c.html(render({ title: 'Log in', body }), problem?.status);
}

/** Adds the login pages, and requires a session for all routes that are added later. */
export function addLogin(app: Hono<Env>, config: Config): void {
	const sessions = new Map<string, Session>();
	const isIdle = (session: Session) => Date.now() - session.lastUsed > config.idleMs;
	// Browsers share cookies between the ports of a host.
	const cookie = config.origin ? 'stream_console' : `stream_console_${config.port}`;
	const secure = config.shared || config.origin?.startsWith('https:');
	const path = config.prefix || '/';

	setInterval(() => {
		for (const [token, session] of sessions) if (isIdle(session)) sessions.delete(token);
	}, 10_000).unref();

	function open(c: Context, login?: Credentials): Response {
		const token = randomBytes(32).toString('hex');
		const [oldest = ''] = sessions.keys();

		sessions.delete(getCookie(c, cookie) ?? '');
		if (sessions.size >= MAX_SESSIONS) sessions.delete(oldest);
		sessions.set(token, { login, lastUsed: Date.now(), counted: new Map() });
		// Lax lets a link from a chat keep the session.  Every POST is checked for its origin.
		setCookie(c, cookie, token, { httpOnly: true, sameSite: 'Lax', secure, path });
		logLogin(c, login?.user, { result: 'Logged in.' });
		return c.redirect(localPath(c.req.query('next')), 303);
	}

	app.get('/login', (c) => {
		if (config.token === undefined) return loginPage(c);
		if (timingSafeEqual(digest(c.req.query('token') ?? ''), digest(config.token)))
			return open(c);
		if (c.req.query('token') !== undefined) logLogin(c, undefined, { failed: 401 });
		throw new Problem(401, 'This console needs its access token.',
			'Open the address that stream-console printed when it started.');
	});

	if (config.shared)
		app.post('/login', async (c) => {
			const form = new URLSearchParams(await c.req.text());
			const login = { user: form.get('user') ?? '', password: form.get('password') ?? '' };

			try {
				// The driver replaces an empty value from the environment, and NUL ends a name.
				if (Object.values(login).some((value) => value === '' || value.includes('\0')))
					throw new Problem(401, 'Enter a role and its password.');
				await transaction(config, login, 'login', () => Promise.resolve());
				return open(c, login);
			} catch (error) {
				const problem = sqlState(error) === '28P01'
					? new Problem(401, 'Wrong role or password.') : describe(error);

				logLogin(c, login.user, { failed: problem.status });
				return loginPage(c, login.user, problem);
			}
		});

	app.post('/logout', (c) => {
		sessions.delete(getCookie(c, cookie) ?? '');
		deleteCookie(c, cookie, { secure, path });
		return c.redirect('/login', 303);
	});

	app.use(async (c, next) => {
		const session = sessions.get(getCookie(c, cookie) ?? '');

		if (!session || isIdle(session)) {
			const { search } = new URL(c.req.url);
			const wanted = c.req.method === 'GET' ? c.req.path + search : '/';
			return c.redirect(link('/login', { next: wanted === '/' ? undefined : wanted }), 303);
		}
		session.lastUsed = Date.now();
		c.set('session', session);
		return next();
	});
}
