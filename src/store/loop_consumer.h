/*
 * loop_consumer.h
 *	  Temporary consumers, which own the rest of a batch while its loop or cursor goes on.
 *
 * Such a consumer is stored like any other, under the name "(loop PID.TOKEN) CONSUMER".  Its
 * session holds a lock on PID and TOKEN.  Once that lock is free, after an error, a crash or a
 * restore, the consumer is abandoned, and the retention task releases its entries (api/loop.c).
 */
#ifndef STREAM_LOOP_CONSUMER_H
#define STREAM_LOOP_CONSUMER_H

#include "lib/ilist.h"

#include "store/store.h"

typedef struct LoopConsumer
{
	dlist_node	link;
	char		name[GROUP_NAME_MAX];
	uint32		len;
	uint32		reader_len;
	char		reader[FLEXIBLE_ARRAY_MEMBER];	/* the consumer that has read the batch */
} LoopConsumer;

extern LoopConsumer *loop_consumer_begin(const char *reader, uint32 len);

/* abandoned: it may still own entries.  Cannot fail. */
extern void loop_consumer_end(LoopConsumer *consumer, bool abandoned);

/* This session's next loop consumer for that reader; after NULL: the first.  NULL: no more. */
extern const LoopConsumer *loop_consumer_next(const char *reader, uint32 len,
											  const LoopConsumer *after);

/* Has this session ever abandoned one? */
extern bool loop_consumer_was_abandoned(void);

/* Is this the name of a loop consumer whose loop has ended?  No lightweight lock may be held. */
extern bool loop_consumer_is_abandoned(const char *name, uint32 len);

/* May the group have loop consumers?  The stream's lock is held. */
extern bool loop_consumers_exist(const StreamGroup *group);

#endif							/* STREAM_LOOP_CONSUMER_H */
