// What every form has in common.
//
// 1. It carries a fingerprint of the state that it shows, and its action is refused if that state
//    has changed.
// 2. It carries a random token, so that a request which is sent twice runs once.
import { createHash, randomBytes } from 'node:crypto';
import type { FC, PropsWithChildren } from 'hono/jsx';
import { Problem } from './problem.js';
import type { Outcome, Params, Session } from './request.js';

const MAX_OUTCOMES = 100;

/** The second click of a double click can arrive after the first one's result has been sent. */
const DOUBLE_CLICK_MS = 2000;

export const randomToken = (): string => randomBytes(12).toString('hex');

export const fingerprint = (state: unknown): string =>
	createHash('sha256').update(JSON.stringify(state)).digest('hex').slice(0, 24);

/** Adds an item, and forgets the oldest if there are too many. */
export function remember<T>(map: Map<string, T>, max: number, key: string, value: T): void {
	const [oldest = ''] = map.keys();

	if (map.size >= max && !map.has(key)) map.delete(oldest);
	map.set(key, value);
}

interface FormProps {
	to: string;
	shows?: unknown;
	class?: string;
}

/** With autocomplete, Back would put old text into a form that has a new fingerprint. */
export const Form: FC<PropsWithChildren<FormProps>> = (props) => (
	<form method="post" action={props.to} class={props.class} autocomplete="off">
		<input type="hidden" name="once" value={randomToken()} />
		{props.shows !== undefined &&
			<input type="hidden" name="seen" value={fingerprint(props.shows)} />}
		{props.children}
	</form>
);

/** Passes the fields of a submitted form on to another one, which has its own token. */
export const Carried: FC<{ fields: Params }> = ({ fields }) => <>
	{Object.entries(fields).map(([name, value]) => name !== 'once' && value !== undefined &&
		<input type="hidden" name={name} value={value} />)}
</>;

export const hasChanged = ({ seen }: Params, state: unknown): boolean =>
	seen !== fingerprint(state);

export function refuseIfChanged(params: Params, state: unknown, subject: string): void {
	if (hasChanged(params, state))
		throw new Problem(409, `${subject} changed since you opened the page.`,
			'Nothing was saved. Check what is there now before you try again.');
}

/**
 * Runs an action, unless the same request is running or has succeeded.  Returns the key of its
 * outcome in the session.  A request that has failed can be tried again.
 */
export async function runOnce(session: Session, path: string, params: Params,
	action: () => Promise<Outcome>): Promise<[key: string, outcome: Outcome]> {
	const key = fingerprint([path, { once: randomToken(), ...params }]);
	const outcome = session.outcomes.get(key) ?? action();

	remember(session.outcomes, MAX_OUTCOMES, key, outcome);
	try {
		return [key, await outcome];
	} catch (error) {
		session.outcomes.delete(key);
		throw error;
	}
}

/**
 * Call this once a page has shown an outcome.  Back can restore the form with its token, and
 * whoever sends it again then wants it to act.
 */
export function forgetOutcome(session: Session, key: string): void {
	setTimeout(() => session.outcomes.delete(key), DOUBLE_CLICK_MS).unref();
}
