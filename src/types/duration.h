/*
 * duration.h
 *	  A duration as text, the way options take it.
 */
#ifndef STREAM_TYPES_DURATION_H
#define STREAM_TYPES_DURATION_H

#include "postgres.h"

#define DURATION_TEXT_SIZE	24

/* In the largest unit that divides it, such as "90s" or "1h".  Returns buf. */
extern const char *duration_text(int64 ms, char buf[DURATION_TEXT_SIZE]);

#endif							/* STREAM_TYPES_DURATION_H */
