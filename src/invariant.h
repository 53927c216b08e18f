/*
 * invariant.h
 *	  Assertions that every build checks, and arrays: their growth and the checked append.
 *
 * A failed assertion raises an error, so the transaction rolls back.  Where that is too late,
 * because a change set is being applied or the transaction is ending, it stops the server, which
 * then recovers from the journal.
 *
 * The engine and the listener do not include the server's headers, and have their own.
 */
#ifndef STREAM_INVARIANT_H
#define STREAM_INVARIANT_H

#include "compat.h"

pg_noreturn extern void strm_assertion_failed(const char *condition, const char *file, int line)
			pg_attribute_cold;

#define StrmAssert(condition) \
	(likely(condition) ? (void) 0 : strm_assertion_failed(#condition, __FILE__, __LINE__))

/* Room for `capacity` elements, of which `used` are filled, must hold `more` of them. */
#define AssertRoom(used, more, capacity) \
	StrmAssert((Size) (used) + (Size) (more) <= (Size) (capacity))

/* The first unused element of an array, to fill it before it is counted. */
#define NEXT_ELEMENT(array, n, capacity)	((array)[AssertRoom(n, 1, capacity), (n)])

/* The same, and count it: APPEND(list->items, list->n, list->capacity) = item. */
#define APPEND(array, n, capacity)	((array)[AssertRoom(n, 1, capacity), (n)++])

/*
 * Make room for `more` elements after the first n.  An array that is NULL is allocated in
 * `context`.  The capacity is raised last, because the array can outlive an error.
 */
#define GROW_IN(context, array, n, capacity, more) \
	do { \
		Size		needed_ = (Size) (n) + (Size) (more); \
		\
		if (needed_ > (Size) (capacity)) \
		{ \
			needed_ = Max(needed_, (capacity) == 0 ? 4 : 2 * (Size) (capacity)); \
			(array) = (array) == NULL \
				? MemoryContextAllocHuge(context, needed_ * sizeof(*(array))) \
				: repalloc_huge(array, needed_ * sizeof(*(array))); \
			(capacity) = needed_; \
		} \
	} while (0)

#define GROW(array, n, capacity, more)	GROW_IN(CurrentMemoryContext, array, n, capacity, more)

#endif							/* STREAM_INVARIANT_H */
