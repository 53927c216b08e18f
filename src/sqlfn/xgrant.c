/*
 * xgrant.c
 *	  xgrant, xrevoke, xowner, xgrant_default, xrevoke_default.
 *
 * The grantee is a role, or PUBLIC, which as a regrole is written `-`.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "utils/builtins.h"

#include "api/admin.h"
#include "sqlfn/sqlfn.h"

static Datum
change_grant(FunctionCallInfo fcinfo, bool give)
{
	KeyArg		key = arg_key(fcinfo, 0);

	arg_not_null(fcinfo, 1, "privileges");
	arg_not_null(fcinfo, 2, "grantee");
	api_grant(key, text_to_cstring(PG_GETARG_TEXT_PP(1)), PG_GETARG_OID(2), give);
	PG_RETURN_VOID();
}

/*
 * xgrant(key, privileges, grantee), xrevoke(key, privileges, grantee): by the
 * owner.  22023, 42704, 42501.
 */
PG_FUNCTION_INFO_V1(stream_xgrant);
Datum
stream_xgrant(PG_FUNCTION_ARGS)
{
	return change_grant(fcinfo, true);
}

PG_FUNCTION_INFO_V1(stream_xrevoke);
Datum
stream_xrevoke(PG_FUNCTION_ARGS)
{
	return change_grant(fcinfo, false);
}

/*
 * xowner(key, new_owner): by the owner, as ALTER TABLE ... OWNER TO.  The
 * caller must be able to become the new owner, and that role must be allowed
 * to make streams.
 */
PG_FUNCTION_INFO_V1(stream_xowner);
Datum
stream_xowner(PG_FUNCTION_ARGS)
{
	KeyArg		key = arg_key(fcinfo, 0);

	arg_not_null(fcinfo, 1, "new_owner");
	api_set_owner(key, PG_GETARG_OID(1));
	PG_RETURN_VOID();
}

static Datum
change_default(FunctionCallInfo fcinfo, bool give)
{
	arg_not_null(fcinfo, 0, "privileges");
	arg_not_null(fcinfo, 1, "grantee");
	api_grant_default(PG_ARGISNULL(2) ? GetUserId() : PG_GETARG_OID(2),
					  text_to_cstring(PG_GETARG_TEXT_PP(0)), PG_GETARG_OID(1), give);
	PG_RETURN_VOID();
}

/*
 * xgrant_default(privileges, grantee, owner), xrevoke_default(privileges,
 * grantee, owner): grants that streams the owner makes from now on begin with.
 */
PG_FUNCTION_INFO_V1(stream_xgrant_default);
Datum
stream_xgrant_default(PG_FUNCTION_ARGS)
{
	return change_default(fcinfo, true);
}

PG_FUNCTION_INFO_V1(stream_xrevoke_default);
Datum
stream_xrevoke_default(PG_FUNCTION_ARGS)
{
	return change_default(fcinfo, false);
}
