/*
 * debt.h
 *	  Jobs that SKIP LOCKED has left undone, and that their transaction must still release.
 */
#ifndef STREAM_DEBT_H
#define STREAM_DEBT_H

/* How many of a query's jobs must be released. */
typedef struct Debts
{
	int64		expected;		/* with fewer, the commit warns */
	int64		required;		/* with fewer, it fails; never more than expected */
} Debts;

struct Consumption;

/* The query has ended.  The commit will check whether its debts have been paid. */
extern void debt_record(const struct Consumption *query, Debts debts);

/* Must follow receipt_init, so that its transaction callback runs first. */
extern void debt_init(void);

#endif							/* STREAM_DEBT_H */
