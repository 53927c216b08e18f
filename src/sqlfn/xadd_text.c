/*
 * xadd_text.c
 *	  The long form of xadd_text, with which the libraries add lists and jobs with options.
 *
 * Their statements are not prepared, so casts, defaults and further calls would cost more than the
 * job.  All arguments are text instead.  Each mode needs EXECUTE on what it stands for.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/memutils.h"
#include "utils/timestamp.h"

#include "api/fetch.h"
#include "api/job_key.h"
#include "sqlfn/adding.h"
#include "sqlfn/execute.h"
#include "sqlfn/sqlfn.h"
#include "types/idtext.h"
#include "types/packed.h"

#define DELAY_PREFIX	"in "

typedef struct Addition
{
	KeyArg		key;
	JsonSpan	message;
	TimestampTz due;			/* DT_NOBEGIN: at once */
	const char *job_key;		/* or NULL */
	StringInfoData ids;			/* the result */
} Addition;

/* Reads a time, or DELAY_PREFIX and an interval. */
static TimestampTz
parse_due(const char *due)
{
	bool		is_delay = strncmp(due, DELAY_PREFIX, strlen(DELAY_PREFIX)) == 0;
	Datum		value = DirectFunctionCall3(is_delay ? interval_in : timestamptz_in,
											CStringGetDatum(due + is_delay * strlen(DELAY_PREFIX)),
											ObjectIdGetDatum(InvalidOid), Int32GetDatum(-1));

	return checked_due(is_delay ? api_delay_end(DatumGetIntervalP(value))
					   : DatumGetTimestampTz(value));
}

static void
put_id(void *ids, const StreamId *id)
{
	char		printed[IDTEXT_OUT_MAX];

	idtext_print(*id, printed);
	if (((StringInfo) ids)->len > 0)
		appendStringInfoChar(ids, ' ');
	appendStringInfoString(ids, printed);
}

/* This and the following functions return false if the stream is missing. */
static bool
schedule(Addition *a, const StreamFields *fields, DelayOptions options)
{
	StreamId	id;

	options.no_create = true;
	if (!api_delay(a->key, fields, &options, &id))
		return false;
	put_id(&a->ids, &id);
	return true;
}

static bool
add_later(Addition *a)
{
	require_execute("xschedule", "stream_xschedule");
	return schedule(a, fields_pack_text(a->message), (DelayOptions) {.due = a->due});
}

static bool
add_coalescing(Addition *a)
{
	require_execute("xcoalesce", "stream_xcoalesce");
	require_execute("xschedule", "stream_xschedule");
	return schedule(a, fields_pack_text(a->message), coalescing(a->job_key, a->due));
}

static bool
add_once(Addition *a, bool replace)
{
	KeyedJob	job = {.stream = a->key, .key = a->job_key, .due = a->due, .replace = replace};
	StreamId	id;

	require_execute("xadd_once", "stream_xadd_once");
	if (!TIMESTAMP_IS_NOBEGIN(a->due))
		require_execute("xschedule", "stream_xschedule");
	if (!api_exists(a->key))
		return false;
	job.fields = fields_pack_text(a->message);
	id = api_add_once(&job);
	put_id(&a->ids, &id);
	return true;
}

static bool
add_list(Addition *a)
{
	AddBatch	batch = {.key = a->key, .no_create = true};

	require_execute("xadd_json_many", "stream_xadd_json_many");
	require_execute("xadd_many", "stream_xadd_many");
	return add_messages(&batch, a->message, put_id, &a->ids);
}

static bool
add_list_later(Addition *a)
{
	MemoryContext each = AllocSetContextCreate(CurrentMemoryContext, "packed message",
											   ALLOCSET_DEFAULT_SIZES);
	DelayList	list = {.key = a->key, .options = {.due = a->due, .no_create = true}};
	bool		exists = true;

	require_execute("xschedule_many", "stream_xschedule_many");
	require_execute("xadd_many", "stream_xadd_many");
	require_execute("xadd", "stream_xadd");
	for (MessageArray messages = message_array_open(a->message); exists && !messages.at_end;)
	{
		MemoryContext old = MemoryContextSwitchTo(each);
		StreamId	id;

		exists = api_delay_list_add(&list, message_array_next(&messages), &id);
		if (exists)
			put_id(&a->ids, &id);
		MemoryContextSwitchTo(old);
		MemoryContextReset(each);
	}
	api_delay_list_end(&list);
	MemoryContextDelete(each);
	return exists;
}

static bool
add_in_mode(Addition *a, const char *mode)
{
	bool		later = !TIMESTAMP_IS_NOBEGIN(a->due);
	bool		keyed = a->job_key != NULL;

	if (strcmp(mode, "many") == 0 && !keyed)
		return later ? add_list_later(a) : add_list(a);
	require_execute("xadd", "stream_xadd");
	if (strcmp(mode, "one") == 0 && (keyed || later))
		return keyed ? add_once(a, false) : add_later(a);
	if (strcmp(mode, "replace") == 0 && keyed && later)
		return add_once(a, true);
	if (strcmp(mode, "coalesce") == 0 && keyed && later)
		return add_coalescing(a);
	ereport(ERROR,
			(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
			 errmsg("mode \"%s\" is unknown, or does not fit due and job_key", mode),
			 errhint("\"one\" needs due or job_key, \"replace\" and \"coalesce\" need both, "
					 "and \"many\" takes no job_key.")));
}

/* xadd_text(key, message, due, job_key, mode).  Result: the ids, with spaces between them. */
PG_FUNCTION_INFO_V1(stream_xadd_text_options);
Datum
stream_xadd_text_options(PG_FUNCTION_ARGS)
{
	Addition	a = {.key = arg_key(fcinfo, 0), .due = DT_NOBEGIN};

	arg_not_null(fcinfo, 1, "message");
	arg_not_null(fcinfo, 4, "mode");
	a.message = text_span(PG_GETARG_TEXT_PP(1));
	if (!PG_ARGISNULL(2))
		a.due = parse_due(text_to_cstring(PG_GETARG_TEXT_PP(2)));
	if (!PG_ARGISNULL(3))
		a.job_key = text_to_cstring(PG_GETARG_TEXT_PP(3));
	initStringInfo(&a.ids);
	if (!add_in_mode(&a, text_to_cstring(PG_GETARG_TEXT_PP(4))))
		PG_RETURN_NULL();
	PG_RETURN_TEXT_P(cstring_to_text_with_len(a.ids.data, a.ids.len));
}
