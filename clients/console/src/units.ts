// Sizes and ages, as the settings form reads and shows them.  What it shows reads back exactly.
import type { Database } from './database.js';
import { number, plural } from './format.js';

const HOUR = 3_600_000;
const DAY = 24 * HOUR;

/** In powers of 1024, as in PostgreSQL. */
const SIZES = ['B', 'kB', 'MB', 'GB', 'TB'];

/** Digits, which may be grouped by commas. */
export const parseInteger = (text: string): bigint | undefined =>
	/^(\d{1,18}|\d{1,3}(,\d{3}){1,5})$/.test(text) ? BigInt(text.replaceAll(',', '')) : undefined;

/** A number of bytes, or a decimal with a unit. */
export function parseSize(text: string): bigint | undefined {
	const [, digits = '', fraction = '', unit] =
		/^([\d,]+)(?:\.(\d{1,9}))? *([a-z]+)?$/i.exec(text) ?? [];
	const power = SIZES.findIndex((size) => size.toLowerCase() === (unit ?? 'B').toLowerCase());
	const whole = parseInteger(digits);

	if (whole === undefined || power < 0 || (power === 0 && fraction)) return undefined;
	return BigInt(`${whole}${fraction}`) * 1024n ** BigInt(power) / 10n ** BigInt(fraction.length);
}

export function sizeText(bytes: string): string {
	const power = Math.min(Math.floor(Math.log2(Number(bytes)) / 10), SIZES.length - 1);
	const short = `${Number((Number(bytes) / 1024 ** power).toFixed(2))} ${SIZES[power]}`;

	return parseSize(short) === BigInt(bytes) ? short : number(bytes);
}

/** The server counts months at their longest, plus an hour for daylight saving. */
function monthsMs(months: number): number {
	const rest = months % 48;
	const spans = Array.from({ length: 48 },
		(_, first) => Date.UTC(2000, first + rest) - Date.UTC(2000, first));

	return months === 0 ? 0 : (months - rest) / 48 * 1461 * DAY + Math.max(...spans) + HOUR;
}

/** For a maximum age as stream.options has it, such as "745h" or "30d". */
export function ageText(stored: string): string {
	const [, n = '', unit] = /^(\d+)(h|d)$/.exec(stored) ?? [];
	const months = Math.round(Number(n) / 24 / 30.4375);

	if (unit === undefined) return stored;
	if (unit === 'd') return `${n} ${n === '1' ? 'day' : 'days'}`;
	if (monthsMs(months) !== Number(n) * HOUR) return `${n} ${n === '1' ? 'hour' : 'hours'}`;
	return (months % 12 === 0 ? plural(months / 12, 'year') : plural(months, 'month'))
		.replaceAll(',', '');
}

/** The milliseconds that the server makes of a maximum age. */
export async function ageMs(db: Database, text: string): Promise<number> {
	const [age] = await db.rows<Record<'months' | 'ms', string>>(`
		SELECT extract(year FROM age) * 12 + extract(month FROM age) AS months,
			ceil(extract(epoch FROM age - date_trunc('month', age)) * 1000) AS ms
		FROM CAST($1 AS interval) age`, text);

	return monthsMs(Number(age?.months)) + Number(age?.ms);
}
