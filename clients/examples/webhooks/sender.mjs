// Delivers the jobs of schema.sql.  See docs/guides/webhooks.md.
import { createHmac } from 'node:crypto';
import pg from 'pg';
import { Fatal, Retry, work } from 'pg-stream-worker';

// The queue's backoff.  With shorter delays, a brief outage would use up all attempts.
const BACKOFF_MS = [1000, 10_000, 60_000, 600_000, 3600_000, 6 * 3600_000];
const MAX_DELAY_MS = BACKOFF_MS.at(-1);

const pool = new pg.Pool();
pool.on('error', console.error);	// an idle connection was lost; the pool replaces it

/** Retry-After has seconds or a date.  Without a valid one, the queue's backoff applies. */
function failure({ status, headers }, attempt) {
	const after = headers.get('Retry-After') ?? '';
	const ms = /^\d+$/.test(after) ? after * 1000 : Date.parse(after) - Date.now();
	const backoff = BACKOFF_MS[attempt - 1] ?? MAX_DELAY_MS;

	if (Number.isNaN(ms)) return new Error(`HTTP ${status}`);
	return new Retry(Math.min(Math.max(ms, backoff), MAX_DELAY_MS), `HTTP ${status}`);
}

async function send({ data, attempt, signal }) {
	const { rows: [endpoint] } = await pool.query(
		'SELECT url, secret FROM endpoint WHERE id = $1 AND enabled', [data.endpoint]);
	if (!endpoint) throw new Fatal('the endpoint is disabled or deleted');

	const response = await fetch(endpoint.url, {
		method: 'POST',
		body: data.body,
		headers: {
			'Content-Type': 'application/json',
			'Idempotency-Key': encodeURIComponent(data.event),
			'X-Signature': createHmac('sha256', endpoint.secret).update(data.body).digest('hex'),
		},
		redirect: 'manual',
		signal,
	});
	await response.body?.cancel();
	if (response.status === 410) {
		await pool.query('UPDATE endpoint SET enabled = false WHERE id = $1', [data.endpoint]);
		throw new Fatal('HTTP 410');
	}
	if (!response.ok) throw failure(response, attempt);
}

const worker = work(pool, 'webhooks', 'senders', { concurrency: 50, timeout: '15s' }, send);

process.on('SIGTERM', async () => {
	await worker.stop();
	await pool.end();
});
