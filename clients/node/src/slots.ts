// The times at which a schedule adds its jobs, in milliseconds since 1970.  The Python library must
// compute the same ones.
import { Cron } from 'croner';

import { type Duration, milliseconds } from './arguments';

const DAY = 86_400_000;

// The syntax on which cron parsers agree.
const VALUE = '(\\d+|[a-z]{3})';
const TERM = new RegExp(`^(${VALUE}|(\\*|${VALUE}-${VALUE})(/\\d+)?)$`);

export interface Slots {
	/** Tells whether another process has the same schedule. */
	definition: string;
	/** The first slot after a time. */
	next(after: number): number;
}

export function intervalSlots(every: Duration): Slots {
	const ms = milliseconds('every', every);

	if (ms < 1000) throw new RangeError('every must be at least a second');
	return { definition: `every ${ms}`, next: (after) => (Math.floor(after / ms) + 1) * ms };
}

/** Returns a function that gives the zone's offset from UTC at a time. */
function offsetsOf(timeZone: string): (time: number) => number {
	const format = new Intl.DateTimeFormat('en-US', { timeZone, timeZoneName: 'longOffset' });

	return (time) => {
		const [, sign, hours = 0, minutes = 0] =
			/GMT(.)(\d+):(\d+)/.exec(format.format(time)) ?? [];

		return (sign === '+' ? 1 : -1) * (Number(hours) * 60 + Number(minutes)) * 60_000;
	};
}

/** Returns a function that gives the next matching wall-clock time, written as if it were UTC. */
function parse(fields: string[]): (wall: number) => number {
	const expression = fields.join(' ');

	try {
		if (fields.length !== 5 || !fields.join().split(',').every((term) => TERM.test(term))) {
			throw new Error('it needs five fields of values, ranges and steps');
		}
		if (fields[2] !== '*' && fields[4] !== '*') {
			throw new Error('the day of the month or of the week must be *; use two schedules');
		}
		// Weekdays run from 0 to 7, so 8 is a valid step.  Croner refuses it, and 7 means the same.
		const weekdays = fields[4]!.replace(/\/0*8\b/g, '/7');
		const cron = new Cron([...fields.slice(0, 4), weekdays].join(' '), { utcOffset: 0 });

		if (!cron.nextRun()) throw new Error('it never matches');
		return (wall) => cron.nextRun(new Date(wall))!.getTime();
	} catch (cause) {
		const { message } = cause as Error;

		throw new RangeError(`invalid cron expression "${expression}": ${message}`);
	}
}

/** Parsers differ at daylight saving changes, so ours sees only wall-clock times. */
export function cronSlots(expression: string, timeZone: string): Slots {
	const fields = String(expression).trim().toLowerCase().split(/\s+/);
	const nextWall = parse(fields);
	const offset = offsetsOf(timeZone);
	const around = (time: number): [number, number] => [offset(time - DAY), offset(time + DAY)];

	/** A skipped time keeps the earlier offset.  A repeated one counts twice only if hourly. */
	function instants(wall: number): number[] {
		const candidates = around(wall).map((each) => wall - each);
		const real = candidates.filter((time) => time + offset(time) === wall);

		if (real.length === 0) return candidates.slice(0, 1);
		return fields[1] === '*' ? real : real.slice(0, 1);
	}

	/** Near a change, a later wall-clock time can be an earlier instant. */
	function next(after: number): number {
		let wall = nextWall(after + Math.min(...around(after)));
		let first = Infinity;

		for (; wall - Math.max(...around(wall)) < first; wall = nextWall(wall)) {
			first = Math.min(first, ...instants(wall).filter((time) => time > after));
		}
		return first;
	}

	return { definition: `cron ${fields.join(' ')} ${timeZone.toLowerCase()}`, next };
}

/** The last slot in (after, now].  It bisects, since a long outage can span millions. */
export function latestSlot(slots: Slots, after: number, now: number): number | undefined {
	let slot = slots.next(after);

	if (slot > now) return undefined;
	for (let end = now; slots.next(slot) <= now;) {
		const middle = Math.floor((slot + end) / 2);
		const later = slots.next(middle);

		if (later <= now) slot = later;
		else end = middle;
	}
	return slot;
}
