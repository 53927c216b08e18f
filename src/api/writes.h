/*
 * writes.h
 *	  How much the transaction has changed so far.  A rollback to a savepoint lowers the counts.
 */
#ifndef STREAM_API_WRITES_H
#define STREAM_API_WRITES_H

/* Rows of local tables, if track_counts is on, and entries of streams.  Locks do not count. */
extern int64 api_rows_written(void);

/* Deliveries, acknowledgements, releases and the like. */
extern int64 api_group_operations(void);

/* Grows with any change of a stream that the session begins.  No rollback lowers this one. */
extern uint64 api_stream_operations(void);

#endif							/* STREAM_API_WRITES_H */
