/*
 * skip_xids.c
 *	  Functions for test/t/wraparound.pl that use up transaction ids.
 */
#include "postgres.h"

#include "access/transam.h"
#include "access/xact.h"
#include "fmgr.h"

#if PG_VERSION_NUM < 170000
#define TransamVariables ShmemVariableCache
#endif

PG_MODULE_MAGIC;

/* Makes the server refuse new ids until it restarts, as it does just before a wraparound. */
PG_FUNCTION_INFO_V1(refuse_xids);
Datum
refuse_xids(PG_FUNCTION_ARGS)
{
	TransamVariables->xidVacLimit = TransamVariables->xidStopLimit = ReadNextTransactionId();
	PG_RETURN_VOID();
}

/* Uses up 800 million ids at once. */
PG_FUNCTION_INFO_V1(skip_xids);
Datum
skip_xids(PG_FUNCTION_ARGS)
{
	uint64		next = U64FromFullTransactionId(TransamVariables->nextXid) + 800000000;

	/* The server creates a page of the commit log when it assigns the page's first id. */
	TransamVariables->nextXid = FullTransactionIdFromU64(next & ~UINT64CONST(0xFFFFF));
	PG_RETURN_INT64(GetTopTransactionId());
}
