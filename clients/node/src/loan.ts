import { setImmediate as nextTurn } from 'node:timers/promises';
import type { ClientBase } from 'pg';

import { ignore, SERIALIZATION_FAILURE, sqlstate } from './connections';
import { type Control, findControls } from './control';
import type { JobDb } from './job';

const ENDED = "the job's attempt has ended, so its db cannot be used";

type Callback = (error?: unknown, ...results: unknown[]) => unknown;

/** The first argument of `query`, unless that is a string. */
interface Config {
	text?: string;
	callback?: Callback;
	/** A cursor or a stream has this, and uses the connection until it is closed. */
	submit?: unknown;
	cursor?: Config;
	close?: (callback: () => void) => unknown;
}

const isCallback = (value: unknown): value is Callback => typeof value === 'function';

/** Calls the callback that is among the arguments, or returns a promise, as pg does. */
function answer(result: Promise<unknown>, callback: unknown): Promise<unknown> | undefined {
	if (!isCallback(callback)) return result;
	result.then((value) => process.nextTick(callback, null, value),
		(error) => process.nextTick(callback, error));
	return undefined;
}

/**
 * Lends a connection to a handler for one attempt.  The handler cannot end the transaction or give
 * the connection away, and what it has left running cannot write into the next attempt.
 */
export class Loan {
	/** Passes for the client itself. */
	readonly db: JobDb;
	/** The error that has aborted the transaction, in case the handler swallows it. */
	lastError?: unknown;
	/** A statement has failed to serialize, whatever error the handler makes of that. */
	conflict = false;
	/** Called when a statement is refused.  Nobody may be left to see its rejection. */
	onRefusal: (error: Error) => void = ignore;

	private revoked = false;
	private misuse?: Error;
	private readonly running = new Map<Promise<unknown>, Config>();
	/** The savepoint that stands for the handler's own transaction. */
	private nested?: string;
	private savepoints = 0;

	constructor(private readonly client: ClientBase) {
		const own: Record<string | symbol, unknown> = {
			query: (config: string | Config, ...rest: unknown[]) => this.query(config, rest),
			connect: (callback?: unknown) => isCallback(callback)
				? process.nextTick(callback, null, this.db, ignore)
				: Promise.resolve(this.db),
			release: ignore,
			end: (callback?: unknown) => answer(Promise.resolve(), callback),
		};

		// A tracer that wraps `query` of this handle does not change the client.
		this.db = new Proxy(client, {
			get: (target, key): unknown => Reflect.get(Object.hasOwn(own, key) ? own : target, key),
			set: (target, key, value) =>
				Reflect.set(Object.hasOwn(own, key) ? own : target, key, value),
		}) as JobDb;
	}

	get busy(): boolean {
		return this.running.size > 0;
	}

	/** Runs the handler, and ends the loan.  Afterwards no statement is running. */
	async during(handler: () => unknown): Promise<void> {
		try {
			await handler();

			// Statements that it has not awaited belong to the job, and may lead to others.
			while (this.busy) await this.settle().then(() => nextTurn());
		} finally {
			this.revoke();
			if (this.busy) await this.settle();
		}
		if (this.misuse) throw this.misuse;
	}

	revoke(): void {
		this.revoked = true;
	}

	/** Waits for the running statements.  A cursor that was left open would never end. */
	async settle(): Promise<void> {
		for (const config of this.running.values()) (config.cursor ?? config).close?.(ignore);
		await Promise.allSettled(this.running.keys());
	}

	private query(first: string | Config, rest: unknown[]): unknown {
		const config = typeof first === 'string' ? { text: first } : first;

		if (typeof config.submit === 'function') return this.submit(config, rest);
		const callback = rest.find(isCallback) ?? config.callback;
		const values = isCallback(rest[0]) ? undefined : rest[0];
		const result = new Promise((resolve) => resolve(this.send(first, config, values)));

		result.catch(ignore); // a refusal must not end the process
		return answer(result, callback);
	}

	private send(first: string | Config, config: Config, values: unknown): Promise<unknown> {
		this.checkInForce();

		const controls = findControls(config.text ?? '');
		if (controls.length === 0) {
			return this.run(config.callback ? { ...config, callback: undefined } : first, values);
		}

		const { text, lastNested } = this.translate(config.text ?? '', controls);
		const result = this.run({
			...config, text, name: undefined, queryMode: undefined, callback: undefined,
		}, values);
		result.catch(() => { this.nested ??= lastNested; }); // the handler's ROLLBACK will follow
		return result;
	}

	private run(config: string | object, values?: unknown, cursor: Config = {}): Promise<unknown> {
		const result = this.client.query(config as string, values as unknown[]);

		this.running.set(result, cursor);
		result.then(() => this.running.delete(result), (error) => {
			this.running.delete(result);
			if (!sqlstate(error).startsWith('25P')) this.lastError = error;
			this.conflict ||= sqlstate(error) === SERIALIZATION_FAILURE;
		});
		return result;
	}

	private submit(config: Config, rest: unknown[]): unknown {
		this.checkInForce();
		if (findControls((config.cursor ?? config).text ?? '').length > 0) {
			this.refuse('a cursor or stream must not begin or end a transaction');
		}

		const result: unknown = this.client.query(...[config, ...rest] as unknown as [string]);
		void this.run('', undefined, config); // ends when the connection is free again
		return result;
	}

	private checkInForce(): void {
		if (!this.revoked) return;
		const error = this.misuse ?? new Error(ENDED);

		this.onRefusal(error);
		throw error;
	}

	/** Fails the attempt, even if the handler catches the error. */
	private forfeit(message: string): Error {
		this.revoke();
		return this.misuse ??= new Error(message);
	}

	private refuse(message: string): never {
		throw this.forfeit(message);
	}

	/** Turns the handler's own transaction into a savepoint. */
	private translate(sql: string, controls: Control[]): { text: string; lastNested?: string } {
		let lastNested = this.nested;
		let text = '';
		let done = 0;

		for (const control of controls) {
			text += sql.slice(done, control.start) + this.replacement(control);
			done = control.end;
			lastNested = this.nested ?? lastNested;
		}
		return { text: text + sql.slice(done), lastNested };
	}

	private replacement({ kind, rest }: Control): string {
		const { nested } = this;

		if (kind === 'BEGIN') {
			// If two took turns, the rollback of one would undo writes of the other.
			if (nested) this.refuse("the job's db already has a nested transaction");
			this.nested = `stream_nested_${++this.savepoints}`;
			return `SAVEPOINT ${this.nested}${rest && `; SET TRANSACTION ${rest}`}`;
		}
		if (nested && !rest) {
			this.nested = undefined;
			return `${kind === 'COMMIT' ? 'RELEASE' : 'ROLLBACK TO'} ${nested}`;
		}
		if (kind !== 'ROLLBACK') this.refuse('a job handler must not COMMIT');

		// This usually comes from a catch block, whose own error says more than a refusal would.
		this.forfeit('a job handler must not ROLLBACK');
		return 'ROLLBACK TO stream_job';
	}
}
