import { AsyncResource } from 'node:async_hooks';

/**
 * Wraps a function of the application.  Each call finds the stores of AsyncLocalStorage as they are
 * now, whichever job or queue has woken its worker, and what it enters reaches no other call.
 */
export function isolated<Args extends unknown[], Result>(
	callback: (...args: Args) => Result,
): (...args: Args) => Result {
	const origin = new AsyncResource('StreamWorker');

	// With --no-async-context-frame, enterWith changes the resource, so each call needs its own.
	return (...args) => origin.runInAsyncScope(() =>
		new AsyncResource('StreamCall').runInAsyncScope(callback, undefined, ...args));
}
