/*
 * xcheck.c
 *	  xcheck: is a stream sound, in memory and in the tables?
 */
#include "postgres.h"

#include "utils/builtins.h"

#include "api/maintain.h"
#include "sqlfn/groupfn.h"

static void
put_problem(void *fcinfo, KeyArg key, const char *place, const char *problem)
{
	Datum		values[3] = {0};
	bool		nulls[3] = {key.name == NULL};

	if (!nulls[0])
		values[0] = name_datum(key.name, key.len);
	values[1] = CStringGetTextDatum(place);
	values[2] = CStringGetTextDatum(problem);
	put_row(fcinfo, values, nulls);
}

/*
 * xcheck(key): a row (key, place, problem) for each thing that is wrong.  NULL:
 * with all streams that the caller may read.
 */
PG_FUNCTION_INFO_V1(stream_xcheck);
Datum
stream_xcheck(PG_FUNCTION_ARGS)
{
	InitMaterializedSRF(fcinfo, MAT_SRF_USE_EXPECTED_DESC);
	api_check(PG_ARGISNULL(0) ? (KeyArg) {0} : arg_key(fcinfo, 0), put_problem, fcinfo);
	return (Datum) 0;
}
