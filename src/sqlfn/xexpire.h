/*
 * xexpire.h
 *	  A time to live as an argument.
 */
#ifndef STREAM_SQLFN_XEXPIRE_H
#define STREAM_SQLFN_XEXPIRE_H

#include "fmgr.h"

/* When the interval in argument n ends, by the calendar, as a deadline of api/expiry.h. */
extern int64 arg_ttl_deadline(FunctionCallInfo fcinfo, int n, int64 now);

#endif							/* STREAM_SQLFN_XEXPIRE_H */
