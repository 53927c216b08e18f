// A job's version is its id and, after a space, whatever else an action must find unchanged.
//
//	scheduled	its payload, which can be changed in place
//	retrying	the cause of its failure; mere attempts would make every form stale
//	dead		its error, its attempts and the time of its death
import type { Database } from './database.js';

export type Versioned = Record<'id' | 'version', string>;

/** For a row of xjobs_range.  It lacks the time of a death, which withDeath adds. */
export const VERSION = `concat_ws(' ', id, CASE
	WHEN state = 'delayed' AND id < '1-0' THEN hashtextextended(fields::text, 0)
	WHEN state = 'retrying' THEN hashtextextended(stream.error_cause(error), 0)
	WHEN state = 'dead' THEN hashtextextended(concat(deliveries, ' ', error), 0) END)`;

/** The time is unknown for a parked job that has no error, or that died before a restart. */
export const withDeath = (version: string, failed?: string | null): string =>
	`${version} ${failed ?? ''}`;

export const idOf = (version: string): string => version.split(' ')[0]!;

type Failure = Record<'id' | 'state', string> & { failed: string | null };

/** Those of the jobs that are retrying or dead.  failed is in milliseconds. */
export async function failuresOf(db: Database, stream: string, grp: string,
	ids: string[]): Promise<Failure[]> {
	if (ids.length === 0) return [];
	// Each call of xfailures scans the dead-letter queue, so one call then serves all ids.
	const atOnce = ids.length > 1 && undefined !== await db.value(
		'SELECT dead_letter FROM stream.groups WHERE stream = $1::text AND grp = $2', stream, grp);

	return db.rows(`
		SELECT id, state, extract(epoch FROM max(failed_at)) * 1000 AS failed
		FROM unnest($3::stream.streamid[]) wanted, stream.xfailures($1, $2, wanted)
		WHERE id IN (SELECT unnest($4::stream.streamid[])) GROUP BY id, state`,
	stream, grp, atOnce ? [null] : ids, ids);
}

/** Completes the versions of jobs in one state. */
export async function withDeaths<Job extends Versioned>(db: Database, stream: string, grp: string,
	state: string, jobs: Job[]): Promise<Job[]> {
	if (state !== 'dead') return jobs;
	const failures = await failuresOf(db, stream, grp, jobs.map((job) => job.id));
	const deaths = new Map(failures.filter((each) => each.state === 'dead')
		.map(({ id, failed }) => [id, failed]));

	return jobs.map((job) => ({ ...job, version: withDeath(job.version, deaths.get(job.id)) }));
}

/** Those of the jobs that are in this state now.  The ids are in ascending order. */
export async function loadVersions(db: Database, stream: string, grp: string, state: string,
	ids: string[]): Promise<Versioned[]> {
	return withDeaths(db, stream, grp, state, await db.rows<Versioned>(`
		SELECT id, ${VERSION} AS version FROM stream.xjobs_range($1, $2, $3, $4, $5)
		WHERE id IN (SELECT unnest($6::stream.streamid[])) ORDER BY id`,
	stream, grp, state, ids[0], ids.at(-1), ids));
}

/** The state of a job in one group, as xjob has it. */
export const loadState = (db: Database, stream: string, grp: string,
	id: string): Promise<string | undefined> =>
	db.value('SELECT state FROM stream.xjob($1, $3) WHERE grp = $2', stream, grp, id);
