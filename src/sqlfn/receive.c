/*
 * receive.c
 *	  The trigger that turns replicated rows of stream.outbox into entries.
 */
#include "postgres.h"

#include "commands/trigger.h"
#include "replication/logicalworker.h"

#include "api/publish.h"

PG_FUNCTION_INFO_V1(stream_receive);
Datum
stream_receive(PG_FUNCTION_ARGS)
{
	TriggerData *data = (TriggerData *) fcinfo->context;

	if (!CALLED_AS_TRIGGER(fcinfo) || !TRIGGER_FIRED_FOR_ROW(data->tg_event) ||
		!TRIGGER_FIRED_BY_INSERT(data->tg_event))
		ereport(ERROR,
				(errcode(ERRCODE_E_R_I_E_TRIGGER_PROTOCOL_VIOLATED),
				 errmsg("receive() must be called as a row trigger on INSERT")));
	/* A session that merely sets session_replication_role publishes its rows as usual. */
	if (!IsLogicalWorker())
		return PointerGetDatum(data->tg_trigtuple);
	api_receive(data->tg_relation, data->tg_trigtuple);
	return PointerGetDatum(NULL);
}
