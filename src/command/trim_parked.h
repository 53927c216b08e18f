/*
 * trim_parked.h
 *	  The second step of a trim that spares unfinished jobs: deleting what lies between parked ones.
 */
#ifndef STREAM_COMMAND_TRIM_PARKED_H
#define STREAM_COMMAND_TRIM_PARKED_H

#include "view/view.h"
#include "xact/pend.h"

typedef struct ParkedTrim
{
	StreamId	bound;			/* finished entries below it go; 0-0: there is nothing to do */
	uint64		limit;			/* entries */
	bool		by_call;		/* an XTRIM, which may be large and may wait for the stream */
	ParkedRun	run;			/* where the search starts */
	bool		spared;			/* result: an unfinished job is left below the bound */
} ParkedTrim;

/* Plan the step, or set trim->bound to 0-0 if it would find nothing.  Lock held exclusively. */
extern void parked_trim_plan(Pend *p, ParkedTrim *trim);

/* Returns how many entries go.  Those that another transaction is removing are skipped. */
extern uint64 parked_trim_run(Target *t, ParkedTrim *trim);

#endif							/* STREAM_COMMAND_TRIM_PARKED_H */
