/*
 * forward.h
 *	  Whether a plan passes the data of its rows to a write or a function.
 */
#ifndef STREAM_FORWARD_H
#define STREAM_FORWARD_H

#include "exec/route.h"

typedef enum Recipient
{
	RECIPIENT_NONE,
	RECIPIENT_CODE,				/* a write, or a volatile function */
	RECIPIENT_XNACK
} Recipient;

/* To what does the step's parent pass its input?  A call for each row may have any arguments. */
extern Recipient recipient_of(const Step *step, bool per_row);

/* Do all rows of the step reach a RECIPIENT_CODE, perhaps collected in one value? */
extern bool is_forwarded(const Step *step);

/* The FILTER or first WHEN under which it collects a row or passes it to code; or NULL. */
extern const Node *forwarding_condition(Aggref *aggregate);

#endif							/* STREAM_FORWARD_H */
