/*
 * deadline.h
 *	  Changes of the time at which a stream expires.
 *
 * A deadline is in Unix milliseconds; 0 is none.  A change is a function of the deadline that it
 * finds when it is applied.  So concurrent transactions need no lock to get the result of running
 * in commit order, and all calls of one transaction combine into one change.
 *
 *				if_none		min		max
 *	EXPIRE t	t			t		t
 *	NX			t			1		DEADLINE_MAX
 *	XX			0			t		t
 *	GT			0			t		DEADLINE_MAX
 *	LT			t			1		t
 *	PERSIST		0			0		0
 */
#ifndef STREAM_ENGINE_DEADLINE_H
#define STREAM_ENGINE_DEADLINE_H

#include "engine.h"

#define DEADLINE_MAX	((uint64_t) INT64_MAX)

#define EXPIRE_NX	1			/* only if there is no deadline */
#define EXPIRE_XX	2			/* only if there is one */
#define EXPIRE_GT	4			/* only to a later time; none counts as the latest */
#define EXPIRE_LT	8			/* only to an earlier time */

/* All zero: no change. */
typedef struct DeadlineChange
{
	bool		given;
	uint64_t	if_none;		/* the deadline of a stream that had none */
	uint64_t	min;			/* any other is clamped to this range */
	uint64_t	max;
} DeadlineChange;

/* Do the conditions allow a change from `current` to `at`? */
extern bool deadline_allows(uint64_t current, uint64_t at, int conditions);

/* EXPIRE, or PERSIST if `at` is 0 and the only condition is EXPIRE_XX. */
extern DeadlineChange deadline_change(uint64_t at, int conditions);

extern uint64_t deadline_apply(const DeadlineChange *change, uint64_t current);

/* One change with the effect of both, in this order. */
extern DeadlineChange deadline_combine(const DeadlineChange *first, const DeadlineChange *second);

/* A given change as bytes.  deadline_read: false if they are invalid. */
#define DEADLINE_CHANGE_BYTES	24
extern uint8_t *deadline_write(const DeadlineChange *change, uint8_t *out);
extern bool deadline_read(DeadlineChange *change, const uint8_t *p);

#endif							/* STREAM_ENGINE_DEADLINE_H */
