/*
 * xjobs.c
 *	  The functions behind xjobs and the view stream.queues.
 */
#include "postgres.h"

#include "utils/builtins.h"
#include "utils/timestamp.h"

#include "api/jobs.h"
#include "sqlfn/execute.h"
#include "sqlfn/groupfn.h"

static const char *const state_names[] = {
	[JOB_WAITING] = "waiting", [JOB_ACTIVE] = "active", [JOB_RETRYING] = "retrying",
	[JOB_DEAD] = "dead"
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

/* Delayed jobs have no bit: xjobs takes them from stream.delayed. */
static uint32
arg_states(FunctionCallInfo fcinfo, int n)
{
	const char *name;

	if (PG_ARGISNULL(n))
		return PG_UINT32_MAX;
	name = text_to_cstring(PG_GETARG_TEXT_PP(n));
	for (size_t i = 0; i < lengthof(state_names); i++)
		if (strcmp(name, state_names[i]) == 0)
			return 1U << i;
	if (strcmp(name, "delayed") != 0)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("unrecognized job state \"%s\"", name),
				 errhint("Valid states are waiting, active, retrying, delayed and dead.")));
	return 0;
}

static void
put_job(void *fcinfo, const JobInfo *job)
{
	Datum		values[] = {
		CStringGetTextDatum(state_names[job->state]), PointerGetDatum(&job->id),
		PointerGetDatum(job->fields), Int64GetDatum(job->deliveries), optional_text(job->consumer),
		TimestampTzGetDatum(job->due), optional_text(job->error)
	};
	bool		nulls[] = {
		false, false, job->fields == NULL, false, job->consumer.name == NULL, job->due == 0,
		job->error.name == NULL
	};

	put_row(fcinfo, values, nulls);
	pfree(DatumGetPointer(values[0]));
}

/* job_rows(key, grp, state, count): state, id, fields, deliveries, consumer, due, error */
PG_FUNCTION_INFO_V1(stream_job_rows);
Datum
stream_job_rows(PG_FUNCTION_ARGS)
{
	GroupRef	group = arg_group(fcinfo);

	require_execute("xpending", "stream_xpending");
	require_execute("xrange", "stream_xrange");
	InitMaterializedSRF(fcinfo, 0);
	api_jobs(group, arg_states(fcinfo, 2), arg_optional(fcinfo, 3), put_job, fcinfo);
	return (Datum) 0;
}
