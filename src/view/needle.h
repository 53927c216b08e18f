/*
 * needle.h
 *	  Telling that a node cannot have a value, without decoding its entries.
 */
#ifndef STREAM_NEEDLE_H
#define STREAM_NEEDLE_H

/* A value as a listpack stores it.  Equal values have equal bytes there. */
typedef struct Needle Needle;

/* For a value as the operator ->> returns it; palloc'd.  NULL: its bytes cannot be predicted. */
extern Needle *needle_make(const char *value, size_t len);

/* False only if no element of the listpack is that value. */
extern bool needle_may_be_in(const Needle *needle, const uint8 *lp);

#endif							/* STREAM_NEEDLE_H */
