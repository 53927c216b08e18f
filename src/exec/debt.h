/*
 * debt.h
 *	  Jobs that SKIP LOCKED has left undone, and that their transaction must still release.
 */
#ifndef STREAM_DEBT_H
#define STREAM_DEBT_H

/* What happens if the jobs are not released, in rising order of severity. */
typedef enum DebtKind
{
	DEBT_NONE,
	DEBT_WARNS,					/* the program has got them, and may have forwarded them */
	DEBT_FAILS,					/* the commit fails */
	DEBT_UNPAYABLE				/* the program cannot know of them, so the query fails at once */
} DebtKind;

typedef struct Debt
{
	DebtKind	kind;
	int64		jobs;			/* releasing this many pays it */
} Debt;

struct Consumption;

/* The query has ended.  The commit will check whether the debt has been paid. */
extern void debt_record(const struct Consumption *query, Debt debt);

/* Must follow receipt_init, so that its transaction callback runs first. */
extern void debt_init(void);

#endif							/* STREAM_DEBT_H */
