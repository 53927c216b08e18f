// Must compile: a map of the queues checks add, work and drain.
// install.sh appends the map from docs/clients.md.
import type { Pool, PoolClient } from 'pg';
import { add, addMany, drain, type Job, schedule, work, workBatch } from 'pg-stream-worker';

declare const pool: Pool;
declare const client: PoolClient;

void add(pool, 'mails', { to: 'Ada' });
void addMany(pool, 'sync-7', [1, 2]);
work(pool, 'mails', 'g', {}, ({ data }) => data.to.length);
work(pool, 'sync-7', 'g', { transactional: true }, ({ data, db }) => db.query('', [data + 1]));
void drain(client, 'mails', 'g', ({ data }) => data.to.length);
workBatch(pool, 'mails', 'g', { size: 5 }, (jobs) => jobs.map(({ data }) => data.to));
void drain(client, 'mails', 'g', (jobs) => jobs.map(({ data }) => data.to), { size: 5 });
schedule(pool, 'sync-7', 'hourly', { every: '1h', data: (slot) => slot.getTime() });

// @ts-expect-error: the default payload is no mail
schedule(pool, 'mails', 'daily', { every: '1d' });
// @ts-expect-error: another queue's payload
schedule(pool, 'mails', 'daily', { every: '1d', data: 1 });
// @ts-expect-error: the wrong payload
void add(pool, 'mails', { to: 1 });
// @ts-expect-error: another queue's payload
void addMany(pool, 'mails', [1]);
// @ts-expect-error: an unknown queue
void add(pool, 'mials', { to: 'Ada' });
// @ts-expect-error: an unknown member
work(pool, 'mails', 'g', {}, ({ data }) => data.from);
// @ts-expect-error: a batch handler has no transaction
workBatch(pool, 'mails', 'g', { transactional: true }, () => {});
// @ts-expect-error: another queue's handler
work(pool, 'mails', 'g', {}, (job: Job<number>) => job.data);
