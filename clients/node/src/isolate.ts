import { AsyncLocalStorage } from 'node:async_hooks';

/**
 * Wraps a function of the application.  Each call finds the stores of AsyncLocalStorage as they are
 * now, whichever job or queue has woken its worker, and what it enters reaches no other call.
 */
export function isolated<Args extends unknown[], Result>(
	callback: (...args: Args) => Result,
): (...args: Args) => Result {
	const runAsNow = AsyncLocalStorage.snapshot();

	// AsyncLocalStorage.bind would hand the caller's `this` to the application.
	return (...args) => runAsNow(callback, ...args);
}
