// The server's verdicts and hints name options and functions.  A page uses its own labels.

const REASONS: Record<string, string> = {
	rate: 'rate limit', max_active: 'concurrency limit', max_active_per_key: 'tenant limit',
	rate_per_key: 'tenant rate limit',
};

const PHRASES: [RegExp, string][] = [
	[/; see xjobs_range\(\)/, ''],
	[/ by paused_until\b/, ' for a set time'],
	[/\bthe option retry\b/, 'a visibility timeout'],
	[/\bmax_active_per_key\b/, 'tenant limit'],
	[/\bmax_active\b/, 'concurrency limit'],
	[/\bfair_key\b/, 'tenant fairness'],
	[/\bpriority_key\b/, 'priorities'],
	[/ with stream\.\w+\(\)/, ' in SQL'],
	[/\bcall xhandle\(\)/, 'register it'],
	[/\bCall xhandle\(\)/, 'Register the handler'],
	[/\bstream\.promote\(\)/, 'it is promoted'],
];

/** For a reason of stream.health or stream.stalled. */
export const reasonLabel = (reason: string): string => REASONS[reason] ?? reason;

/** For the detail of a verdict. */
export const inLabels = (detail: string): string =>
	PHRASES.reduce((text, [phrase, label]) => text.replace(phrase, label), detail);

/** Does the hint tell a programmer what to call or pass? */
export const isForSql = (hint: string): boolean => /\w\(\)|=>|\bstream\.[a-z]/.test(hint);
