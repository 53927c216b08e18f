/*
 * xjobs.h
 *	  The arguments and rows of xjobs and xjobs_range, which scan/jobs.c also needs.
 */
#ifndef STREAM_SQLFN_XJOBS_H
#define STREAM_SQLFN_XJOBS_H

#include "api/jobs.h"
#include "sqlfn/sqlfn.h"

#define JOB_COLUMNS		7

extern Datum stream_xjobs_range(PG_FUNCTION_ARGS);

/*
 * Check EXECUTE and read the arguments of either function.  Returns the snapshot to list under,
 * which the caller must unregister.
 */
extern Snapshot jobs_args(FunctionCallInfo fcinfo, JobListing *listing);

/* Append a job to a tuple store, as a row of either function. */
extern void jobs_put(Tuplestorestate *rows, TupleDesc desc, const JobInfo *job);

#endif							/* STREAM_SQLFN_XJOBS_H */
