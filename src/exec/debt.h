/*
 * debt.h
 *	  Jobs that SKIP LOCKED has left undone, and that their transaction must still release.
 */
#ifndef STREAM_DEBT_H
#define STREAM_DEBT_H

/* The query has not singled those jobs out, so no count can show that they were released. */
#define UNPAYABLE	PG_INT64_MAX

struct Consumption;

/* The query has ended, and this many of its jobs must be released before the commit. */
extern void debt_record(const struct Consumption *query, int64 jobs);

/* Must follow receipt_init, so that its transaction callback runs first. */
extern void debt_init(void);

#endif							/* STREAM_DEBT_H */
