// Must compile: without a map of the queues, the calls of 0.4.0 and 0.5.0.
import type { Pool, PoolClient } from 'pg';
import {
	add, addMany, drain, type Job, type TransactionalJob, schedule, work,
} from 'pg-stream-worker';

declare const pool: Pool;
declare const client: PoolClient;
declare const name: string;

void add(pool, name, { any: 'thing' });
void addMany(pool, 'mails', [1, 'a', null]);
work<{ to: string }>(pool, 'mails', 'g', {}, ({ data }) => data.to);
work(pool, name, 'g', {}, (job: Job<number>) => job.data);
work(pool, 'mails', 'g', { transactional: true }, (job: TransactionalJob<number>) => job.data);
void drain<number>(client, 'mails', 'g', ({ data }) => data + 1);
void drain<number, Pool>(pool, 'mails', 'g', ({ db }) => db.totalCount);
void drain(client, 'mails', 'g', (job: Job<number>) => job.data);

export const typed = <T>(handler: (job: Job<T>) => void) => work<T>(pool, name, 'g', {}, handler);
export const adding = <S extends string, T>(stream: S, data: T) => add(pool, stream, data);
export const working = <S extends string, T>(stream: S, handler: (job: Job<T>) => void) =>
	work(pool, stream, 'g', {}, handler);

schedule(pool, 'reports', 'daily', { cron: '0 3 * * *' });
schedule(pool, 'reports', 'hourly', { every: '1h', data: (slot) => ({ at: slot.getTime() }) });
