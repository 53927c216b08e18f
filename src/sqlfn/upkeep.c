/*
 * upkeep.c
 *	  The parts of CALL upkeep(), and the view stream.tasks.
 */
#include "postgres.h"

#include "utils/builtins.h"
#include "utils/timestamp.h"

#include "api/delay.h"
#include "api/maintain.h"
#include "sqlfn/groupfn.h"

PG_FUNCTION_INFO_V1(stream_keep_limits);
Datum
stream_keep_limits(PG_FUNCTION_ARGS)
{
	api_keep_limits();
	PG_RETURN_VOID();
}

/*
 * add_due(batches): adds the delayed entries whose time has come, in its order; at most so
 * many thousands, NULL: all.  Result: when the next is due, NULL: none waits.
 */
PG_FUNCTION_INFO_V1(stream_add_due);
Datum
stream_add_due(PG_FUNCTION_ARGS)
{
	int64		batches = arg_int64(fcinfo, 0, PG_INT32_MAX);
	TimestampTz next = api_add_due(Max(0, Min(batches, PG_INT32_MAX)) * DUE_BATCH_ENTRIES);

	if (next == DT_NOEND)
		PG_RETURN_NULL();
	PG_RETURN_TIMESTAMPTZ(next);
}

/* tasks_rows(): datid, task, state, pid, due, late, failures, error */
PG_FUNCTION_INFO_V1(stream_tasks_rows);
Datum
stream_tasks_rows(PG_FUNCTION_ARGS)
{
	TaskInfo   *tasks;
	int			n = api_tasks(&tasks);

	InitMaterializedSRF(fcinfo, 0);
	for (const TaskInfo *t = tasks; t < tasks + n; t++)
	{
		Datum		values[] = {
			ObjectIdGetDatum(t->dboid), CStringGetTextDatum(t->task), CStringGetTextDatum(t->state),
			Int32GetDatum(t->pid), TimestampTzGetDatum(t->due), interval_from_ms(t->late_ms),
			Int32GetDatum(t->failures), CStringGetTextDatum(t->error ? t->error : "")
		};
		bool		nulls[] = {
			false, false, false, t->pid == 0, t->due == 0, false, false, t->error == NULL
		};

		put_row(fcinfo, values, nulls);
	}
	return (Datum) 0;
}
