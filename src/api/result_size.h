/*
 * result_size.h
 *	  When to measure a result before building it.
 */
#ifndef STREAM_API_RESULT_SIZE_H
#define STREAM_API_RESULT_SIZE_H

/*
 * A stream can be far larger than memory, and so can a single value or reply that lists it.  Such
 * a result is built up to this size.  A larger one is first measured without being kept, so that
 * one over its limit is refused before the memory is spent.
 */
#define RESULT_UNMEASURED_MAX	((Size) 16 * 1024 * 1024)

#endif							/* STREAM_API_RESULT_SIZE_H */
