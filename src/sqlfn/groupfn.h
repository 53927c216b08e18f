/*
 * groupfn.h
 *	  What the SQL functions of consumer groups share.
 */
#ifndef STREAM_GROUPFN_H
#define STREAM_GROUPFN_H

#include "api/inspect.h"
#include "sqlfn/sqlfn.h"

/* The first two arguments: key and grp. */
static inline GroupRef
arg_group(FunctionCallInfo fcinfo)
{
	KeyArg		key = arg_key(fcinfo, 0);

	return (GroupRef) {key, arg_name(fcinfo, 1, "grp")};
}

/* The consumer, min_idle and justid of a claim; *spec is all set. */
extern void arg_claim(FunctionCallInfo fcinfo, int consumer, int min_idle, int justid, ClaimSpec *spec);

/* Columns of a group (GroupView; those of stream.groups follow), a consumer
 * and a pending record.  The values point into the view; now in ms. */
#define GROUP_COLUMNS		16
#define CONSUMER_COLUMNS	4
#define PENDING_COLUMNS		4
extern void group_row(const GroupView *v, Datum *values, bool *nulls);
extern void consumer_row(const ConsumerView *v, uint64 now, Datum *values, bool *nulls);
extern void pending_row(const PendingView *v, uint64 now, Datum *values, bool *nulls);

/* Put a row into the function's tuple store: two arrays, as long as the row. */
#define put_row(fcinfo, values, nulls) \
	(StaticAssertExpr(lengthof(values) == lengthof(nulls), "a row's arrays are equally long"), \
	 put_columns(fcinfo, values, nulls, lengthof(values)))
extern void put_columns(FunctionCallInfo fcinfo, const Datum *values, const bool *nulls, int n);

/* In a view's function: the streams that the query asks about, and whether it has enough rows. */
extern const StreamNames *arg_view_names(FunctionCallInfo fcinfo);
extern bool view_limit_reached(FunctionCallInfo fcinfo);

extern Datum name_datum(const char *s, uint32 len);

#endif							/* STREAM_GROUPFN_H */
