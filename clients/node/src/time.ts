import { setTimeout as sleep } from 'node:timers/promises';

export const MAX_TIMER_MS = 2 ** 31 - 1;

const FIRST_RETRY_MS = 50;
const LAST_RETRY_MS = 1000;

/** Sleeps after the given number of failures in a row. */
export function backOff(failures: number): Promise<void> {
	const delay = Math.min(FIRST_RETRY_MS * 2 ** (failures - 1), LAST_RETRY_MS);

	return sleep(delay * (1 + Math.random()) / 2);
}

/** Returns whether the promise was fulfilled in time, and throws if it was rejected in time. */
export function within(ms: number, promise: Promise<unknown>): Promise<boolean> {
	return new Promise((resolve, reject) => {
		const timer = setTimeout(resolve, Math.min(ms, MAX_TIMER_MS), false);

		void promise.then(() => resolve(true), reject).then(() => clearTimeout(timer));
	});
}
