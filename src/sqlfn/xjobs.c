/*
 * xjobs.c
 *	  xjob, xjobs, xjobs_range, and the functions behind the view stream.queues.
 */
#include "postgres.h"

#include "access/xact.h"
#include "utils/builtins.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

#include "api/jobs.h"
#include "api/jobs_delayed.h"
#include "sqlfn/execute.h"
#include "sqlfn/groupfn.h"

static const char *const state_names[] = {
	[JOB_WAITING] = "waiting", [JOB_ACTIVE] = "active", [JOB_RETRYING] = "retrying",
	[JOB_DEAD] = "dead", [JOB_FINISHED] = "finished", [JOB_DELAYED] = "delayed",
	[JOB_GONE] = "gone", [JOB_UNKNOWN] = "unknown"
};

static Datum
optional_text(KeyArg s)
{
	return s.name != NULL ? name_datum(s.name, s.len) : (Datum) 0;
}

static void
put_queue(void *fcinfo, const QueueInfo *q)
{
	const int64 *n = q->counts.n;
	Datum		values[] = {
		optional_text(q->group.key), optional_text(q->group.name), Int64GetDatum(q->stream_id),
		Int64GetDatum(n[JOB_WAITING]), Int64GetDatum(n[JOB_ACTIVE]), Int64GetDatum(n[JOB_RETRYING]),
		Int64GetDatum(n[JOB_DEAD]), interval_from_ms(Max(q->oldest, 0)), BoolGetDatum(q->paused)
	};
	bool		nulls[] = {
		false, false, false, !q->waiting_known, false, false, false, q->oldest < 0, false
	};

	put_row(fcinfo, values, nulls);
}

/* queue_rows(): stream, grp, stream_id, waiting, active, retrying, parked, oldest, paused */
PG_FUNCTION_INFO_V1(stream_queue_rows);
Datum
stream_queue_rows(PG_FUNCTION_ARGS)
{
	require_execute("group_rows", "stream_groups_rows");
	InitMaterializedSRF(fcinfo, 0);
	api_each_queue(arg_view_names(fcinfo), put_queue, fcinfo);
	return (Datum) 0;
}

/* dead_letter_count(key, grp) */
PG_FUNCTION_INFO_V1(stream_dead_letter_count);
Datum
stream_dead_letter_count(PG_FUNCTION_ARGS)
{
	int64		n;

	require_execute("group_rows", "stream_groups_rows");
	if (fcinfo->flinfo->fn_extra == NULL)
		fcinfo->flinfo->fn_extra = api_letter_counts(fcinfo->flinfo->fn_mcxt);
	n = api_dead_letter_count(arg_group(fcinfo), fcinfo->flinfo->fn_extra);
	if (n < 0)
		PG_RETURN_NULL();
	PG_RETURN_INT64(n);
}

/* consumer_ttl(key, grp) */
PG_FUNCTION_INFO_V1(stream_consumer_ttl);
Datum
stream_consumer_ttl(PG_FUNCTION_ARGS)
{
	int64		ttl;

	require_execute("group_rows", "stream_groups_rows");
	ttl = api_consumer_ttl(arg_group(fcinfo));
	if (ttl <= 0)
		PG_RETURN_NULL();
	return interval_from_ms(ttl);
}

static JobState
arg_state(FunctionCallInfo fcinfo, int n)
{
	const char *name;

	arg_not_null(fcinfo, n, "state");
	name = text_to_cstring(PG_GETARG_TEXT_PP(n));
	for (JobState state = JOB_WAITING; state <= JOB_DELAYED; state++)
		if (state != JOB_FINISHED && strcmp(name, state_names[state]) == 0)
			return state;
	ereport(ERROR,
			(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
			 errmsg("unrecognized job state \"%s\"", name),
			 errhint("Valid states are waiting, active, retrying, delayed and dead.")));
}

static uint32
arg_states(FunctionCallInfo fcinfo, int n)
{
	return PG_ARGISNULL(n) ? PG_UINT32_MAX : JOB_BIT(arg_state(fcinfo, n));
}

/* The rows of xjob begin with the group, and have no id. */
static void
put_job(void *fcinfo, const JobInfo *job)
{
	bool		lookup = job->grp.name != NULL;
	Datum		state = CStringGetTextDatum(state_names[job->state]);
	Datum		values[] = {
		lookup ? optional_text(job->grp) : state, lookup ? state : PointerGetDatum(&job->id),
		PointerGetDatum(job->fields), Int64GetDatum(job->deliveries), optional_text(job->consumer),
		TimestampTzGetDatum(job->due), optional_text(job->error)
	};
	bool		nulls[] = {
		false, false, job->fields == NULL, job->state >= JOB_FINISHED && job->state != JOB_DELAYED,
		job->consumer.name == NULL, job->due == 0 && job->state != JOB_DELAYED,
		job->error.name == NULL
	};

	/* The view stream.delayed checks this when it meets a row. */
	if (job->state == JOB_DELAYED)
		require_execute("may_read", "stream_may_read");
	put_row(fcinfo, values, nulls);
	pfree(DatumGetPointer(state));
}

static void
begin_rows(FunctionCallInfo fcinfo)
{
	require_execute("xpending", "stream_xpending");
	require_execute("xrange", "stream_xrange");
	InitMaterializedSRF(fcinfo, 0);
}

/* In 0.3.0, xjobs was a query of job_rows and stream.delayed.  A REVOKE on either still applies. */
static void
begin_jobs(FunctionCallInfo fcinfo)
{
	require_execute("job_rows", "stream_job_rows");
	delayed_check_view();
	begin_rows(fcinfo);
}

/* job_rows(key, grp, state, count): as xjobs, without delayed jobs */
PG_FUNCTION_INFO_V1(stream_job_rows);
Datum
stream_job_rows(PG_FUNCTION_ARGS)
{
	GroupRef	group = arg_group(fcinfo);

	begin_rows(fcinfo);
	api_jobs(group, arg_states(fcinfo, 2) & ~JOB_BIT(JOB_DELAYED), arg_optional(fcinfo, 3),
			 put_job, fcinfo);
	return (Datum) 0;
}

/* xjobs(key, grp, state, count): state, id, fields, deliveries, consumer, due, error */
PG_FUNCTION_INFO_V1(stream_xjobs);
Datum
stream_xjobs(PG_FUNCTION_ARGS)
{
	GroupRef	group = arg_group(fcinfo);

	begin_jobs(fcinfo);

	/* As a volatile SQL function would, see what the calling statement has scheduled. */
	if (!IsInParallelMode())
		CommandCounterIncrement();
	PushActiveSnapshot(IsInParallelMode() ? GetActiveSnapshot() : GetTransactionSnapshot());
	api_jobs(group, arg_states(fcinfo, 2), arg_optional(fcinfo, 3), put_job, fcinfo);
	PopActiveSnapshot();
	return (Datum) 0;
}

/* xjobs_range(key, grp, state, start, stop, count): the columns of xjobs */
PG_FUNCTION_INFO_V1(stream_xjobs_range);
Datum
stream_xjobs_range(PG_FUNCTION_ARGS)
{
	GroupRef	group = arg_group(fcinfo);
	JobRange	range = {
		PG_ARGISNULL(3) ? STREAMID_MIN : streampos_start(PG_GETARG_STREAMPOS(3)),
		PG_ARGISNULL(4) ? STREAMID_MAX : streampos_stop(PG_GETARG_STREAMPOS(4))
	};

	require_execute("xjobs", "stream_xjobs");
	begin_jobs(fcinfo);
	api_jobs_range(group, arg_state(fcinfo, 2), range, arg_optional(fcinfo, 5), put_job, fcinfo);
	return (Datum) 0;
}

/* xjob(key, id): grp, state, fields, deliveries, consumer, due, error */
PG_FUNCTION_INFO_V1(stream_xjob);
Datum
stream_xjob(PG_FUNCTION_ARGS)
{
	KeyArg		key = arg_key(fcinfo, 0);

	arg_not_null(fcinfo, 1, "id");
	require_execute("xjobs", "stream_xjobs");
	require_execute("xinfo_groups", "stream_xinfo_groups");
	begin_jobs(fcinfo);
	api_job(key, PG_GETARG_STREAMID(1), put_job, fcinfo);
	return (Datum) 0;
}
