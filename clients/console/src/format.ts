// Numbers, sizes and times for people.  Times are in the time zone of this process.

const zoneFormat = new Intl.DateTimeFormat('en-US', { timeZoneName: 'short' });
const pad = (n: number): string => String(n).padStart(2, '0');

export const number = (n: string | number | null | undefined): string =>
	n === null || n === undefined ? '?' : BigInt(n).toLocaleString('en-US');

export const plural = (n: string | number | null, one: string, many = `${one}s`): string =>
	`${number(n)} ${Number(n) === 1 ? one : many}`;

export function bytes(size: string | number): string {
	const units = ['bytes', 'kB', 'MB', 'GB', 'TB'];
	const power = Math.min(Math.floor(Math.log2(Number(size) || 1) / 10), units.length - 1);
	const value = Number(size) / 1024 ** power;

	return `${Number(value.toFixed(value < 100 ? 1 : 0))} ${units[power]}`;
}

export function duration(ms: number): string {
	const s = Math.floor(ms / 1000);
	const both = (n: number, per: number, large: string, small: string) =>
		`${number(Math.floor(n / per))} ${large}${n % per ? ` ${n % per} ${small}` : ''}`;

	if (s < 60) return `${s} s`;
	if (s < 3600) return `${Math.floor(s / 60)} min`;
	if (s < 86400) return both(Math.floor(s / 60), 60, 'h', 'min');
	if (s < 731 * 86400) return both(Math.floor(s / 3600), 24, 'd', 'h');
	return `${number(Math.floor(s / 86400 / 365.25))} years`;
}

/** Ids and due times can lie beyond the range of Date. */
export const isTime = (ms: number): boolean => !Number.isNaN(new Date(ms).getTime());

export const idTime = (id: string): number => Number(id.split('-')[0]);

export const day = (t: Date): string =>
	`${t.getFullYear()}-${pad(t.getMonth() + 1)}-${pad(t.getDate())}`;

export const clock = (t: Date): string => `${pad(t.getHours())}:${pad(t.getMinutes())}`;

export function timestamp(ms: number): string {
	if (!isTime(ms)) return ms > 0 ? 'never' : 'at once';
	const t = new Date(ms);
	const zone = zoneFormat.formatToParts(t).find((part) => part.type === 'timeZoneName');

	return `${day(t)} ${clock(t)}:${pad(t.getSeconds())} ${zone?.value ?? ''}`;
}

export function relative(ms: number, now: number): string {
	if (!isTime(ms)) return timestamp(ms);
	if (Math.abs(ms - now) < 1000) return 'now';
	return ms > now ? `in ${duration(ms - now)}` : `${duration(now - ms)} ago`;
}

export const capitalize = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

const compactFormat = new Intl.NumberFormat('en-US',
	{ notation: 'compact', maximumSignificantDigits: 3 });

/** For rates and axes: 0.3, 12, 1.25K. */
export const compact = (n: number): string =>
	compactFormat.format(n < 10 ? Number(n.toFixed(1)) : Math.round(n));

/** Only exactly none or all are shown as 0% or 100%. */
export function percent(share: number): string {
	if (share > 0 && share < 0.01) return '<1%';
	return `${share < 1 ? Math.min(Math.round(share * 100), 99) : 100}%`;
}

export function latency(ms: number): string {
	const units = [[86_400_000, 'd'], [3_600_000, 'h'], [60_000, 'min'], [1000, 's']] as const;
	const [size, unit] = units.find(([size]) => ms >= size) ?? [1, 'ms'];

	return `${compact(ms / size)} ${unit}`;
}
