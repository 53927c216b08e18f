// What a retention policy would delete now.  The server's trims decide, and are rolled back.
import type { Database } from './database.js';
import type { Params } from './request.js';
import { SAMPLE_JOBS } from './sample.js';
import { ageMs, parseInteger, parseSize } from './units.js';

export interface Loss {
	entries: number;
	/** The id below which the entries lie. */
	below: string;
	/** The jobs among them that some group has not finished.  Undefined if counting timed out. */
	unfinished?: { jobs: number; groups: string[]; first: string[] };
}

/** The server deletes a job when it is acknowledged, which leaves those that already are. */
async function deleteFinished(db: Database, stream: string): Promise<number> {
	return Number(await db.value("SELECT stream.xtrim($1, 0, refs => 'ACKED')", stream));
}

/** Enforces the limits one by one, and returns how many entries that deletes. */
async function enforce(db: Database, stream: string, policy: Params): Promise<number> {
	const count = async (call: string, ...values: unknown[]) =>
		Number(await db.value(`SELECT stream.${call}`, stream, ...values));
	const declare = (options: string) => db.rows('SELECT stream.xdeclare($1, $2)', stream, options);
	let deleted = 0;

	// Under ACKED, a trim stops at unfinished jobs as retention does by default.
	await declare(`{"refs": "${policy.refs === 'DELREF' ? 'DELREF' : 'ACKED'}",
		"maxlen": null, "maxage": null, "maxbytes": ${parseSize(policy.maxbytes ?? '') ?? null}}`);
	if (policy.maxlen) deleted += await count('xtrim($1, $2)', parseInteger(policy.maxlen));
	if (policy.maxage)
		deleted += await count('xtrim($1, minid => $2)',
			`${Math.max(db.server.now - await ageMs(db, policy.maxage), 0)}-0`);
	if (policy.delete_acked) deleted += await deleteFinished(db, stream);
	if (!policy.maxbytes) return deleted;

	// No trim goes by size, but every append enforces that limit.
	const length = await count('xlen($1)');
	await db.rows("SELECT stream.xadd($1::text, stream.fields('n', 0))", stream);
	return deleted + Math.max(length + 1 - await count('xlen($1)'), 0);
}

/** The jobs up to a position that are waiting, active or pending in any group. */
async function unfinishedUpTo(db: Database, stream: string,
	stop: string): Promise<Loss['unfinished']> {
	const [row] = await db.rows<Record<'jobs' | 'groups' | 'first', string>>(`
		WITH jobs AS (
			SELECT name, id FROM stream.xinfo_groups($1), LATERAL (
				SELECT id FROM stream.xjobs_range($1, name, 'waiting', '-', $2)
				UNION ALL SELECT id FROM stream.xjobs_range($1, name, 'active', '-', $2)
				UNION ALL SELECT id FROM stream.xpending($1, name, '-', $2)) job)
		SELECT (SELECT count(DISTINCT id) FROM jobs) AS jobs,
			to_json(ARRAY(SELECT DISTINCT name FROM jobs ORDER BY name)) AS groups,
			to_json(ARRAY(SELECT id::text FROM (
				SELECT DISTINCT id FROM jobs ORDER BY id LIMIT ${SAMPLE_JOBS}) j)) AS first`,
	stream, stop);

	return row && {
		jobs: Number(row.jobs),
		groups: JSON.parse(row.groups) as string[],
		first: JSON.parse(row.first) as string[],
	};
}

/** After a trim, the first entry that is not there just because it is pending. */
async function trimmedTo(db: Database, stream: string, policy: Params): Promise<string> {
	const kept = await db.value(`
		SELECT id FROM stream.xrange($1) WHERE $2 OR id NOT IN (
			SELECT id FROM stream.xinfo_groups($1), stream.xpending($1, name))
		LIMIT 1`, stream, policy.refs === 'DELREF');
	const last = kept ?? await db.value(
		'SELECT last_id FROM stream.streams WHERE stream = $1::text', stream) ?? '0-0';

	return kept ?? last.replace(/\d+$/, (sequence) => String(BigInt(sequence) + 1n));
}

/** policy has the text of the form's retention fields, which the server has accepted. */
export async function lossUnder(db: Database, stream: string, policy: Params): Promise<Loss> {
	const { entries, below } = await db.rehearse(async () => ({
		entries: await enforce(db, stream, policy),
		below: await trimmedTo(db, stream, policy),
	}));

	if (entries === 0 || policy.refs !== 'DELREF')
		return { entries, below, unfinished: { jobs: 0, groups: [], first: [] } };
	return {
		entries, below,
		unfinished: await db.optional(() => unfinishedUpTo(db, stream, `(${below}`)),
	};
}

/**
 * Deletes what lossUnder has counted, and returns how many entries that was.  The policy itself
 * would wait for the next append, and then remove only whole nodes.
 */
export async function commitLoss(db: Database, stream: string, policy: Params,
	{ entries, below }: Loss): Promise<number> {
	if (entries === 0) return 0;
	const trimmed = Number(await db.value('SELECT stream.xtrim($1, minid => $2, refs => $3)',
		stream, below, policy.refs === 'DELREF' ? 'DELREF' : 'ACKED'));

	return trimmed + (policy.delete_acked ? await deleteFinished(db, stream) : 0);
}
