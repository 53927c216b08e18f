const SECOND = 1000;
const MINUTE = 60 * SECOND;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;
const LONGEST_MS = 36_500 * DAY;

const UNITS: [RegExp, number][] = [
	[/^(ms|milliseconds?)$/, 1],
	[/^(s|secs?|seconds?)$/, SECOND],
	[/^(m|mins?|minutes?)$/, MINUTE],
	[/^(h|hours?)$/, HOUR],
	[/^(d|days?)$/, DAY],
	[/^(w|weeks?)$/, 7 * DAY],
];

/** Milliseconds, or a number with a unit, such as `'30s'` or `'5 minutes'`. */
export type Duration = number | string;

/** Durations are checked here, since an outcome that the server refuses could never be sent. */
export function milliseconds(name: string, duration: Duration): number {
	const [, amount, unit = ''] = /^(\d+(?:\.\d+)?) ?([a-z]+)$/.exec(String(duration)) ?? [];
	const ms = typeof duration !== 'string' ? duration
		: Number(amount) * (UNITS.find(([names]) => names.test(unit))?.[1] ?? NaN);

	if (typeof ms !== 'number' || Number.isNaN(ms)) {
		throw new TypeError(`${name} must be milliseconds or a string such as '30s', ` +
			`not "${String(duration)}"`);
	}
	if (ms < 0 || ms > LONGEST_MS) throw new RangeError(`${name} must be between 0 and 100 years`);
	return Math.ceil(ms);
}

export const interval = (ms: number): string => `${ms / SECOND} seconds`;

export function checkOptions(options: object, known: string[]): void {
	if (Object.prototype.toString.call(options) !== '[object Object]') {
		throw new TypeError(`the options must be an object; there are ${known.join(', ')}`);
	}
	for (const key of Object.keys(options)) {
		if (!known.includes(key)) {
			throw new TypeError(`unknown option "${key}"; there are ${known.join(', ')}`);
		}
	}
}

export function checkHandler(handler: unknown, call: string): void {
	if (typeof handler !== 'function') {
		throw new TypeError(`the handler must be a function: ${call}`);
	}
}

export function checkCount(name: string, value: number | undefined): void {
	if (!Number.isInteger(value ?? 1) || (value ?? 1) < 1) {
		throw new RangeError(`${name} must be a positive integer`);
	}
}
