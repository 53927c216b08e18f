/*
 * xcreate.c
 *	  xcreate, xdrop, xsetid, xcfgset.
 */
#include "postgres.h"

#include "sqlfn/sqlfn.h"

/*
 * xcreate(key, if_not_exists): an empty stream.  False if it was there and
 * that was allowed, else 42710.
 */
PG_FUNCTION_INFO_V1(stream_xcreate);
Datum
stream_xcreate(PG_FUNCTION_ARGS)
{
	Db		   *db = strm_use("xcreate()", true);
	KeyArg		key = arg_key(fcinfo, 0);
	bool		made = strm_make(db, key.name, key.len);

	if (!made && !arg_bool(fcinfo, 1, false))
		strm_raise_exists(key.name, key.len);
	PG_RETURN_BOOL(made);
}

/*
 * xdrop(key): DEL.  False if it was not there.
 */
PG_FUNCTION_INFO_V1(stream_xdrop);
Datum
stream_xdrop(PG_FUNCTION_ARGS)
{
	Db		   *db = strm_use("xdrop()", true);
	KeyArg		key = arg_key(fcinfo, 0);

	PG_RETURN_BOOL(strm_drop(db, key.name, key.len));
}

/*
 * xsetid(key, last_id, entries_added, max_deleted_id).  42704, 22023; 0A000
 * for what cannot be done after a removal in one transaction.
 */
PG_FUNCTION_INFO_V1(stream_xsetid);
Datum
stream_xsetid(PG_FUNCTION_ARGS)
{
	Db		   *db = strm_use("xsetid()", true);
	KeyArg		key = arg_key(fcinfo, 0);
	int64		entries_added = arg_int64(fcinfo, 2, -1);
	const StreamId *last;
	const StreamId *max_deleted = NULL;

	arg_not_null(fcinfo, 1, "last_id");
	last = DatumGetStreamIdP(PG_GETARG_DATUM(1));
	if (!PG_ARGISNULL(3))
		max_deleted = DatumGetStreamIdP(PG_GETARG_DATUM(3));
	if (!PG_ARGISNULL(2) && entries_added < 0)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("entries_added must not be negative")));
	if (max_deleted != NULL && sid_cmp(*last, *max_deleted) < 0)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("last_id is smaller than max_deleted_id")));
	strm_set_id(db, key.name, key.len, *last, entries_added, max_deleted);
	PG_RETURN_VOID();
}

static uint32
cfg_value(const char *name, const char *unit, bool given, int64 value, int64 min, int64 max)
{
	if (!given)
		return 0;
	if (value < min || value > max)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("%s must be between %lld and %lld%s",
						name, (long long) min, (long long) max, unit)));
	return (uint32) value;
}

/* A limit of the stream; -1: as it is. */
static int64
arg_limit(FunctionCallInfo fcinfo, int n, const char *name)
{
	int64		limit = arg_given(fcinfo, n) ? PG_GETARG_INT64(n) : -1;

	if (arg_given(fcinfo, n) && limit < 0)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("%s must not be negative", name),
				 errhint("0 is no limit.")));
	return limit;
}

/*
 * xcfgset(key, idmp_duration, idmp_maxsize, node_max_bytes, node_max_entries,
 *		maxlen, maxage, maxbytes, refs, delete_acked).
 *
 * The limits are kept by every add; with refs ACKED they stop at what a group needs.
 * delete_acked: an entry goes with the last acknowledgement.  42704, 22023.
 */
PG_FUNCTION_INFO_V1(stream_xcfgset);
Datum
stream_xcfgset(PG_FUNCTION_ARGS)
{
	Db		   *db = strm_use("xcfgset()", true);
	KeyArg		key = arg_key(fcinfo, 0);
	int64		ms = arg_duration(fcinfo, 1, "idmp_duration");
	Config		c = {.acked = -1, .delete_acked = -1};
	bool		any = false;

	for (int i = 1; i < PG_NARGS(); i++)
		any = any || !PG_ARGISNULL(i);
	if (!any)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("at least one option must be given")));
	/* whole seconds, so that what is set is what is shown */
	c.idmp_duration = cfg_value("idmp_duration", " seconds", !PG_ARGISNULL(1),
								ms / 1000 + (ms % 1000 > 0), 1, IDMP_DURATION_MAX);
	c.idmp_maxsize = cfg_value("idmp_maxsize", "", !PG_ARGISNULL(2), arg_int64(fcinfo, 2, 0), 1, IDMP_MAXSIZE_MAX);
	c.node_max_bytes = cfg_value("node_max_bytes", " bytes", !PG_ARGISNULL(3), arg_int64(fcinfo, 3, 0),
								 NODE_BYTES_MIN, NODE_BYTES_MAX);
	c.node_max_entries = cfg_value("node_max_entries", "", !PG_ARGISNULL(4), arg_int64(fcinfo, 4, 0),
								   1, NODE_ENTRIES_MAX);
	c.maxlen = arg_limit(fcinfo, 5, "maxlen");
	c.maxage = arg_given(fcinfo, 6) ? arg_duration(fcinfo, 6, "maxage") : -1;
	c.maxbytes = arg_limit(fcinfo, 7, "maxbytes");
	if (arg_given(fcinfo, 8))
	{
		Refs		refs = arg_refs(fcinfo, 8);

		if (refs == REFS_KEEP)
			ereport(ERROR,
					(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
					 errmsg("refs of a stream is DELREF or ACKED")));
		c.acked = refs == REFS_ACKED;
	}
	if (arg_given(fcinfo, 9))
		c.delete_acked = PG_GETARG_BOOL(9);
	strm_configure(db, key.name, key.len, &c);
	PG_RETURN_VOID();
}
