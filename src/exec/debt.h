/*
 * debt.h
 *	  Jobs that SKIP LOCKED has left undone, and that their transaction must still deal with.
 */
#ifndef STREAM_DEBT_H
#define STREAM_DEBT_H

/* The query has not singled those jobs out, so no count can show that they were dealt with. */
#define UNPAYABLE	PG_INT64_MAX

typedef struct Debt
{
	int64		jobs;			/* each needs an xnack, or a write that does or forwards it */
	int64		releases;		/* at least this many of them need the xnack */
} Debt;

static inline Debt
debt_max(Debt a, Debt b)
{
	return (Debt) {Max(a.jobs, b.jobs), Max(a.releases, b.releases)};
}

struct Consumption;

/* The query has ended.  plan_writes: the rows that it has written itself, which pay nothing. */
extern void debt_record(const struct Consumption *query, Debt debt, int64 plan_writes);

/* Must follow receipt_init, so that its transaction callback runs first. */
extern void debt_init(void);

#endif							/* STREAM_DEBT_H */
