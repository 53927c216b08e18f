// Work that a handler has returned instead of doing it.

const LAZY = /Generator$|Iterator Helper$/;

function refuseLazy(result: unknown): void {
	const tag = (result as { [Symbol.toStringTag]?: string } | undefined)?.[Symbol.toStringTag];

	if (typeof tag === 'string' && LAZY.test(tag)) {
		throw new TypeError(`the handler has returned an iterator (${tag}) instead of running; ` +
			'write it as a plain or async function, without yield');
	}
}

const isThenable = (value: unknown): value is PromiseLike<unknown> =>
	typeof (value as PromiseLike<unknown> | undefined)?.then === 'function';

/** Pass it what the handler's own promise has resolved to.  An array's promises are awaited too. */
export function awaitReturned(result: unknown): Promise<void> | undefined {
	refuseLazy(result);
	if (!Array.isArray(result)) return undefined;

	// No promise may still be running when the job is retried.  Only promises are passed, because
	// allSettled hangs on 2^21 elements.
	return Promise.allSettled(result.filter(isThenable)).then((outcomes) => {
		for (const element of result) refuseLazy(element);
		for (const outcome of outcomes) {
			if (outcome.status === 'rejected') throw outcome.reason;
			refuseLazy(outcome.value);
		}
	});
}
