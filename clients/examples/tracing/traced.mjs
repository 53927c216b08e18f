// OpenTelemetry: call addTraced in place of add, and pass traced(handler) to work. Each attempt
// gets a span under the span that added the job. A job without a context starts a new trace.
import {
	context, propagation, ROOT_CONTEXT, SpanKind, SpanStatusCode, trace,
} from '@opentelemetry/api';
import { add, Snooze } from 'pg-stream-worker';

const tracer = trace.getTracer('jobs');

export function addTraced(db, stream, data, options) {
	const carrier = {};

	propagation.inject(context.active(), carrier);
	return add(db, stream, { ...data, trace: carrier }, options);
}

export const traced = (handler) => (job) => tracer.startActiveSpan(`process ${job.stream}`,
	{ kind: SpanKind.CONSUMER, attributes: { 'messaging.message.id': job.id } },
	propagation.extract(ROOT_CONTEXT, job.data?.trace),
	async (span) => {
		try {
			await handler(job);
		} catch (error) {
			if (!(error instanceof Snooze)) {
				span.recordException(error);
				span.setStatus({ code: SpanStatusCode.ERROR });
			}
			throw error;
		} finally {
			span.end();
		}
	});
