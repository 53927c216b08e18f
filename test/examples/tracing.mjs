// The Node wrappers of clients/examples/tracing, with the real SDKs and transports in memory.
import assert from 'node:assert/strict';
import { SpanKind, SpanStatusCode, trace } from '@opentelemetry/api';
import {
	InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor,
} from '@opentelemetry/sdk-trace-node';
import * as Sentry from '@sentry/node';
import { add, addMany, Snooze } from 'pg-stream-worker';
import { addTraced, traced } from './traced.mjs';
import { onError, reported } from './reported.mjs';
import { finished, never, pool, start, stream, test } from './worker_harness.mjs';

const exporter = new InMemorySpanExporter();
const provider = new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] });
const inSpan = (name, body) => trace.getTracer('test')
	.startActiveSpan(name, (span) => body().finally(() => span.end()));

provider.register();
for (const transactional of [false, true]) {
	await test(`a trace leads from add to each attempt (transactional: ${transactional})`, async () => {
		const outcomes = { a: [new Error('busy')], b: [new Snooze(1)] };

		exporter.reset();
		for (const name of ['a', 'b']) await inSpan(name, () => addTraced(pool, stream, { name }));
		await add(pool, stream, null);
		await inSpan('startup', () => start({ transactional, concurrency: 3, policy: { max_deliveries: 2 } },
			traced(async ({ data }) => {
				await pool.query('SELECT');
				await inSpan(`work on ${data?.name}`, async () => {});
				if (outcomes[data?.name]?.[0]) throw outcomes[data.name].pop();
			})));
		await finished();
		await provider.forceFlush();

		const spans = exporter.getFinishedSpans();
		const parent = ({ parentSpanContext }) =>
			spans.find((span) => span.spanContext().spanId === parentSpanContext?.spanId);
		const { ERROR, UNSET } = SpanStatusCode;

		assert.deepEqual(spans.filter((span) => parent(span)?.kind === SpanKind.CONSUMER)
			.map((span) => [span.name, parent(span).status.code, parent(parent(span))?.name]).sort(), [
			['work on a', UNSET, 'a'], ['work on a', ERROR, 'a'], ['work on b', UNSET, 'b'],
			['work on b', UNSET, 'b'], ['work on undefined', UNSET, undefined]]);
	});
}

const events = [];

Sentry.init({
	dsn: 'http://key@127.0.0.1/1',
	transport: () => ({
		async send([, items]) {
			events.push(...items.filter(([{ type }]) => type === 'event').map(([, event]) => event));
			return {};
		},
		flush: async () => true,
	}),
});

for (const transactional of [false, true]) {
	await test(`an error has only its own job's scope (transactional: ${transactional})`, async () => {
		const names = ['hangs', 'a', 'b', 'c', 'd', 'e'];
		const ids = await addMany(pool, stream, names);

		await start({ transactional, concurrency: 3, timeout: '1s', onError },
			reported(async ({ data, db = pool }) => {
				Sentry.setUser({ id: data });
				Sentry.addBreadcrumb({ message: data });
				await (data === 'hangs' ? never() : db.query('SELECT'));
				throw new Error(data);
			}));
		await finished();
		onError(new Error('of the worker'));
		await Sentry.flush();
		assert.deepEqual(events.splice(0).map(({ user, tags, breadcrumbs = [] }) =>
			[user?.id, tags?.job, ...breadcrumbs.map(({ message }) => message)]).sort(),
		[[undefined, undefined], ...names.map((name, n) => [name, ids[n], name])].sort());
	});
}

await pool.end();
