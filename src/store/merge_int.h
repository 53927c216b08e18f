/*
 * merge_int.h
 *	  Freeing applied change sets outside the stream's lock.  Private to src/store.
 */
#ifndef STREAM_MERGE_INT_H
#define STREAM_MERGE_INT_H

#include "store/store.h"

/* strm_merge and LWLockRelease.  The caller must then check merge_wanted, as strm_unlock does. */
extern void strm_merge_and_release(SharedStream *ss);

/* Like strm_part_release, but the caller frees the part. */
extern void strm_part_unlink(SharedStream *ss, EngHandle part);

#endif							/* STREAM_MERGE_INT_H */
