// What a page or an action is given.
import type { Child } from 'hono/jsx';
import type { Credentials, Database } from './database.js';
import type { Options } from './options.js';
import { Problem } from './problem.js';

export interface Config extends Options {
	/** The addresses at which the console may be opened, the public one first. */
	origins: string[];
	/** Replaces the login form unless the console is shared. */
	token?: string;
}

/** What an action has done, and the page that says so. */
export interface Outcome {
	notice: string;
	next: string;
}

/** A form that was submitted after its session had ended: its address and its fields. */
export interface Draft {
	to: string;
	fields: Params;
}

export interface Session {
	login?: Credentials;
	lastUsed: number;
	/** The recent actions that are running or have succeeded; see runOnce. */
	outcomes: Map<string, Promise<Outcome>>;
	/** The jobs that recent confirmation pages have counted, by a random token. */
	counted: Map<string, Record<'versions' | 'selection', string>>;
	/** Where the last bulk retry of a selection ended, if it left jobs out. */
	retriedUpTo: Map<string, string | undefined>;
	draft?: Draft;
}

export interface Env {
	Variables: { session: Session };
}

export type Params = Record<string, string | undefined>;

export interface Request {
	db: Database;
	config: Config;
	params: Params;
	session: Session;
	/** The address of the page or form. */
	here: string;
	/** What the action that led to this page has done, or why it was refused. */
	notice?: string;
	problem?: Problem;
}

export interface Page {
	title: string;
	/** The links above the heading. */
	trail?: [text: string, href: string][];
	tools?: Child;
	body: Child;
	/** It waits for the user's input, so it does not offer to refresh itself. */
	form?: boolean;
}

/** Names go into the query string, because they can contain "/" and "..". */
export function link(path: string, params: Params = {}): string {
	const query = new URLSearchParams();

	for (const [name, value] of Object.entries(params))
		if (value !== undefined) query.set(name, value);
	return query.toString() ? `${path}?${query.toString()}` : path;
}

export const parse = (query: string): Params => Object.fromEntries(new URLSearchParams(query));

export const paramsOf = (address: string): Params => parse(address.replace(/^[^?]*/, ''));

/** A local address with some parameters changed. */
export const amend = (address: string, params: Params): string =>
	link(address.split('?')[0]!, { ...paramsOf(address), ...params });

export function required(params: Params, name: string): string {
	const value = params[name];

	if (value === undefined) throw new Problem(400, `The address has no parameter "${name}".`);
	return value;
}

/** Accepts only an address within the console. */
export const localPath = (path?: string): string =>
	path !== undefined && /^\/[a-z]*(\?[!-~]*)?$/.test(path) ? path : '/';
