/*
 * streamids.h
 *	  The SQL type streamids: one id or a list of ids.
 */
#ifndef STREAM_STREAMIDS_H
#define STREAM_STREAMIDS_H

#include "types/streamid.h"

typedef struct StreamIds
{
	int32		vl_len_;		/* varlena header, always of 4 bytes in memory */
	int32		count;
	StreamId	ids[FLEXIBLE_ARRAY_MEMBER];
} StreamIds;

/* Is this value "*"?  DatumGetStreamIdsP refuses that one with 22P02. */
extern bool streamids_is_all(Datum value);
extern StreamIds *DatumGetStreamIdsP(Datum value);

#define PG_GETARG_STREAMIDS(n)	DatumGetStreamIdsP(PG_GETARG_DATUM(n))

/* All ids of an array streamids[] (what VARIADIC streamids[] receives) in
 * their order; NULL elements and empty lists add none. */
extern StreamIds *streamids_flatten(Datum array);

/* The input function, for callers in C. */
extern StreamIds *streamids_parse(const char *s);

#endif							/* STREAM_STREAMIDS_H */
