/*
 * standby_info.c
 *	  The health of a hot standby's streams.
 */
#include "postgres.h"

#include "access/xlog.h"

#include "api/standby_info.h"
#include "journal/prepared_table.h"
#include "standby/standby.h"

static void
count_unloaded(void *arg)
{
	((StandbyInfo *) arg)->unloaded = standby_unloaded(strm_use("view stream.standby", false));
}

/* Errors that would also follow a promotion are reported, not raised. */
bool
api_standby(StandbyInfo *info)
{
	ErrorData  *error;

	if (!RecoveryInProgress())
		return false;
	*info = (StandbyInfo) {0};
	error = strm_try(count_unloaded, info);
	if (error == NULL)
	{
		info->promotable = info->unloaded == 0 && prepared_table_fits();
		return true;
	}
	if (error->sqlerrcode != ERRCODE_OUT_OF_MEMORY && error->sqlerrcode != ERRCODE_DATA_CORRUPTED &&
		error->sqlerrcode != ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE)
		ReThrowError(error);
	info->error = error->message;
	return true;
}
