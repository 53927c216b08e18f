// The frame of every page, and the parts that pages share.  JSX escapes all text.
import { html } from 'hono/html';
import type { Child, FC, PropsWithChildren } from 'hono/jsx';
import type { Server } from './database.js';
import { Form } from './form.js';
import { capitalize, number, relative, timestamp } from './format.js';
import { Declined, type Problem } from './problem.js';
import { link, type Page, type Params, type Session } from './request.js';

interface Frame {
	session: Session;
	path?: string;
	params?: Params;
	server?: Server;
	notice?: string;
	problem?: Problem;
}

export const Alert: FC<{ problem: Problem }> = ({ problem }) => (
	<div {...problem instanceof Declined ? { role: 'status', class: 'message plain' }
		: { role: 'alert', class: 'message bad' }}>
		<strong>{capitalize(problem.message)}</strong>
		{[problem.detail, problem.hint].map((text) => text && <p>{text}</p>)}
	</div>
);

const SECTIONS = [['Queues', '/'], ['Schedules', '/schedules'], ['Streams', '/streams']];

const Navigation: FC<Frame> = ({ path, server, session }) => (
	<>
		<nav aria-label="Main">
			{SECTIONS.map(([text, href]) =>
				<a href={href} aria-current={href === path ? 'page' : undefined}>{text}</a>)}
		</nav>
		{server?.readOnly && <Badge tone="warn">read-only server</Badge>}
		{server && <span class="who"><bdi>{server.role}</bdi> @ <bdi>{server.database}</bdi></span>}
		{session.login && <Post to="/logout">Log out</Post>}
	</>
);

const Refresh: FC<Frame> = ({ path = '/', params = {} }) => (
	<a class="button" href={link(path, { ...params, refresh: params.refresh ? undefined : '1' })}>
		{params.refresh ? 'Stop refreshing' : 'Refresh every 10 s'}
	</a>
);

export function render(page: Page, frame?: Frame): ReturnType<typeof html> {
	return html`<!doctype html>${(
		<html lang="en">
			<head>
				<meta charset="utf-8" />
				<meta name="viewport" content="width=device-width, initial-scale=1" />
				<title>{page.title} · stream</title>
				<link rel="icon" href="/icon.svg" />
				<link rel="stylesheet" href="/pico.css" />
				<link rel="stylesheet" href="/console.css" />
			</head>
			<body>
				<a class="skip" href="#main">Skip to content</a>
				<header>
					<a class="brand" href="/"><img src="/icon.svg" alt="" /> stream</a>
					{frame && <Navigation {...frame} />}
				</header>
				<main id="main" class={frame ? undefined : 'narrow'}>
					{page.trail && <p class="trail">
						{page.trail.map(([text, href]) => <a href={href}><bdi>{text}</bdi></a>)}
					</p>}
					<div class="heading">
						<h1>{page.title}</h1>
						<div class="buttons">
							{page.tools}
							{frame?.server && !page.form && <Refresh {...frame} />}
						</div>
					</div>
					{frame?.notice && <p role="status" class="message good">{frame.notice}</p>}
					{frame?.problem && <Alert problem={frame.problem} />}
					{page.body}
				</main>
				{frame?.server && <footer>As of {timestamp(frame.server.now)}</footer>}
			</body>
		</html>
	)}`;
}

const TONES: Record<string, string> = {
	waiting: 'info', active: 'info', retrying: 'warn', dead: 'bad',
};

export const Badge: FC<PropsWithChildren<{ tone?: string }>> = ({ tone = 'plain', children }) =>
	<span class={`badge ${tone}`}>{children}</span>;

export const State: FC<{ state: string }> = ({ state }) =>
	<Badge tone={TONES[state]}>{state}</Badge>;

export const Time: FC<{ ms: number; now: number }> = ({ ms, now }) =>
	<span class="nowrap" title={timestamp(ms)}>{relative(ms, now)}</span>;

export const Post: FC<PropsWithChildren<{ to: string; shows?: unknown }>> = (props) =>
	<Form to={props.to} shows={props.shows}><button class="button">{props.children}</button></Form>;

export const Card: FC<PropsWithChildren<{ title?: string; tools?: Child }>> = (props) => (
	<section class="card">
		{(props.title || props.tools) &&
			<div class="heading">{props.title && <h2>{props.title}</h2>}{props.tools}</div>}
		{props.children}
	</section>
);

export const Tile: FC<PropsWithChildren<{ label: string; value: string; tone?: string }>> = (p) => (
	<div class={`card tile ${p.tone ?? ''}`}>
		<dt>{p.label}</dt>
		<dd>{p.value}{p.children && <small>{p.children}</small>}</dd>
	</div>
);

export const Empty: FC<PropsWithChildren<{ title: string }>> = ({ title, children }) =>
	<div class="empty"><strong>{title}</strong>{children && <p>{children}</p>}</div>;

export const Note: FC<PropsWithChildren> = ({ children }) => <p class="note">{children}</p>;

/**
 * A column is a heading and a class.  Each cell repeats its heading for narrow screens, where a
 * row becomes a block.
 */
export const Table: FC<{ columns: [string, string?][]; rows: Child[][] }> = ({ columns, rows }) => (
	<table>
		<thead>
			<tr>{columns.map(([text, kind]) => <th scope="col" class={kind}>{text}</th>)}</tr>
		</thead>
		<tbody>
			{rows.map((cells) => <tr>{columns.map(([text, kind], i) =>
				<td class={kind} data-label={text}>{cells[i]}</td>)}</tr>)}
		</tbody>
	</table>
);

export const Tabs: FC<{ label: string; tabs: [Child, string, boolean][] }> = ({ label, tabs }) => (
	<nav class="tabs" aria-label={label}>
		{tabs.map(([text, href, current]) =>
			<a href={href} aria-current={current ? 'page' : undefined}>{text}</a>)}
	</nav>
);

/** Browsers rewrite line breaks in form fields, so names travel URL-encoded in one field. */
export const SearchForm: FC<{ keep: Params; params: Params }> = ({ keep, params }) => (
	<form class="search">
		<input type="hidden" name="keep" value={link('', keep)} />
		<input name="field" value={params.field} aria-label="Field"
			placeholder="Field or path" autocapitalize="none" />
		<input name="value" value={params.value} aria-label="Value" placeholder="Value"
			autocapitalize="none" />
		<button class="button">Search</button>
	</form>
);

export const NameFilter: FC<{ name?: string; keep?: Params }> = ({ name, keep }) => (
	<form class="search">
		<input type="hidden" name="keep" value={link('', keep)} />
		<input name="name" value={name} aria-label="Name" placeholder="Filter by name"
			autocapitalize="none" />
		<button class="button">Filter</button>
	</form>
);

export const PAGE_ROWS = 100;

export const offsetOf = (params: Params): number =>
	/^\d{1,9}$/.test(params.offset ?? '') ? Number(params.offset) : 0;

export const Pager: FC<{ path: string; params: Params; total: number }> = (props) => {
	const { path, params, total } = props;
	const offset = offsetOf(params);
	const end = Math.min(offset + PAGE_ROWS, total);
	const to = (n: number) => link(path, { ...params, offset: String(Math.max(n, 0)) });

	return total <= PAGE_ROWS ? null : (
		<Note>
			<span>Showing {number(offset + 1)} to {number(end)} of {number(total)}.</span>
			{offset > 0 && <a class="button" href={to(offset - PAGE_ROWS)}>Previous</a>}
			{end < total && <a class="button" href={to(end)}>Next</a>}
		</Note>
	);
};
