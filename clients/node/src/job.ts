import type { PoolClient } from 'pg';

/** Thrown by a handler, it skips the job's remaining attempts. */
export class Fatal extends Error {
	override name = 'Fatal';
}

export interface Job<Data = unknown> {
	id: string;
	data: Data;
	/** The payload as JSON text, in which numbers are exact. */
	text: string;
	/** 1 for the first delivery. */
	attempt: number;
	/** Aborted when the worker has lost the job, or when `stop` gives up on it. */
	signal: AbortSignal;
}

export interface TransactionalJob<Data = unknown> extends Job<Data> {
	/** In the transaction that acknowledges the job.  Do not commit or release it. */
	db: PoolClient;
}

/** The options of `xgroup_declare`. */
export type Policy = Record<string, string | number | boolean | null | readonly string[] | object>;

export interface WorkOptions {
	/** How many handlers run at once.  Default 1. */
	concurrency?: number;
	/** Commits the handler's writes and the acknowledgement together. */
	transactional?: boolean;
	/** Jobs per transaction in transactional mode.  Default 1. */
	batch?: number;
	/** Declares the group at startup.  Without it, the group must exist. */
	policy?: Policy;
	/** Called with a handler's error and its job's id, or with an error of the worker itself. */
	onError?: (error: unknown, id?: string) => unknown;
}
