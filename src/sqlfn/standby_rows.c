/*
 * standby_rows.c
 *	  The view stream.standby.
 */
#include "postgres.h"

#include "fmgr.h"
#include "funcapi.h"
#include "utils/builtins.h"
#include "utils/tuplestore.h"

#include "api/standby_info.h"

PG_FUNCTION_INFO_V1(stream_standby_rows);
Datum
stream_standby_rows(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *result = (ReturnSetInfo *) fcinfo->resultinfo;
	StandbyInfo info;

	InitMaterializedSRF(fcinfo, MAT_SRF_USE_EXPECTED_DESC);
	if (api_standby(&info))
	{
		Datum		values[] = {
			BoolGetDatum(info.promotable), Int64GetDatum(info.unloaded),
			info.error != NULL ? CStringGetTextDatum(info.error) : (Datum) 0
		};
		bool		nulls[] = {false, info.error != NULL, info.error == NULL};

		tuplestore_putvalues(result->setResult, result->setDesc, values, nulls);
	}
	return (Datum) 0;
}
