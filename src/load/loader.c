/*
 * loader.c
 *	  The loader's state, which every step of a load updates.
 */
#include "postgres.h"

#include "access/htup_details.h"

#include "load/load.h"

void
load_met(Loader *ld, HeapTuple tuple)
{
	TransactionId xmin = HeapTupleHeaderGetXmin(tuple->t_data);

	ld->any_row = true;
	if (TransactionIdIsNormal(xmin))
		ld->newest = Max(ld->newest, strm_full_xid(xmin));
}

void
load_reserve(Loader *ld, Size bytes)
{
	GROW(ld->payload, 0, ld->payload_cap, bytes);
}
