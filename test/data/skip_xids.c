/*
 * skip_xids.c
 *	  A function for test/t/wraparound.pl that uses up 800 million transaction ids at once.
 */
#include "postgres.h"

#include "access/transam.h"
#include "access/xact.h"
#include "fmgr.h"

#if PG_VERSION_NUM < 170000
#define TransamVariables ShmemVariableCache
#endif

PG_MODULE_MAGIC;

PG_FUNCTION_INFO_V1(skip_xids);
Datum
skip_xids(PG_FUNCTION_ARGS)
{
	uint64		next = U64FromFullTransactionId(TransamVariables->nextXid) + 800000000;

	/* The server creates a page of the commit log when it assigns the page's first id. */
	TransamVariables->nextXid = FullTransactionIdFromU64(next & ~UINT64CONST(0xFFFFF));
	PG_RETURN_INT64(GetTopTransactionId());
}
