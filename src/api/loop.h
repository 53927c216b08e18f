/*
 * loop.h
 *	  The entries of a loop or cursor that goes on after a commit.
 */
#ifndef STREAM_API_LOOP_H
#define STREAM_API_LOOP_H

#include "api/api.h"
#include "store/loop_consumer.h"

/* Run work that was put off until a commit as the role that has read, whoever is current now. */
extern void api_loop_run_as(Oid role, void (*work) (void *arg), void *arg);

/*
 * Acknowledge entries of a loop consumer, or release them as failed.  40001 if one to acknowledge
 * has been taken from it.  These functions do nothing if the group is gone.
 */
extern void api_loop_finish(GroupRef group, const LoopConsumer *owner, const StreamIds *ids,
							bool failed);

/* Release its other entries at no cost in attempts, and delete it. */
extern void api_loop_end(GroupRef group, const LoopConsumer *owner);

/* Before a read.  After an error in its own loop, a session need not wait for the worker. */
extern void api_loops_recover(GroupRef group);

/* End the abandoned loop consumers of all groups of a stream that is open for writing. */
extern void loops_clean_up(Target *t);

#endif							/* STREAM_API_LOOP_H */
