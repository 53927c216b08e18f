// Sentry: start the worker with work(pool, stream, group, { onError }, reported(handler)).
import * as Sentry from '@sentry/node';

const scopes = new WeakMap();

// Without a scope of its own, a job's user, tags and breadcrumbs appear in other jobs' errors.
export const reported = (handler) => (job) => Sentry.withIsolationScope((scope) => {
	scope.setTags({ stream: job.stream, job: job.id, attempt: job.attempt });
	scopes.set(job, scope);
	return handler(job);
});

// This also receives failures that a handler cannot catch, such as a timeout or a deferred
// constraint. For the worker's own errors, such as a lost connection, there is no job.
export function onError(error, id, job) {
	Sentry.withIsolationScope(scopes.get(job), () => Sentry.captureException(error));
}
