// A logical clock that tells a transaction's own statements from those of a concurrent task on the
// same handle.  Each savepoint gets the next time.  The code that its result wakes has seen that
// time, and passes it on to whatever it awaits or starts.  AsyncLocalStorage cannot do this, since
// its context never flows from a callee to the caller that awaits it.
import { createHook, executionAsyncResource } from 'node:async_hooks';

const { setImmediate } = globalThis; // a test may fake the timers later
const times = new WeakMap<object, number>();
const users = new Set<object>();
const hook = createHook({ init: (_id, _type, _cause, task) => void times.set(task, seen()) });
let latest = 0;
let waking = 0;

/** The time of the newest savepoint that the running code has waited for, or 0. */
export const seen = (): number =>
	users.size && Math.max(waking, times.get(executionAsyncResource()) ?? 0);

/** Returns a new time.  The hook slows promises down, so it runs only until `stop`. */
export function tick(user: object): number {
	users.add(user);
	hook.enable();
	return ++latest;
}

export function stop(user: object): void {
	if (users.delete(user) && users.size === 0) hook.disable();
}

/** Between two immediates, only the code that waits for this promise runs. */
export const wake = (time: number): Promise<void> => new Promise((resolve) => {
	setImmediate(() => resolve(void (waking = time)));
	setImmediate(() => { waking = 0; });
});
