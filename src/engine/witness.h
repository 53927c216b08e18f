/*
 * witness.h
 *	  Telling an observer what a change set removes, just before it does.
 *
 * Every path that removes a live entry must report it exactly once.  store/undo.c listens, and
 * checks that the reports add up.
 */
#ifndef STREAM_ENGINE_WITNESS_H
#define STREAM_ENGINE_WITNESS_H

#include "stream.h"

/* What is reported about a range of ids, without the entries' bytes. */
typedef enum WitnessKind
{
	WITNESS_ROWS,				/* removed: all that the segment rows have there */
	WITNESS_SOME,				/* removed: some of them */
	WITNESS_TRIM,				/* a trim leaves nothing there, whatever it has found */
	WITNESS_ABSENT,				/* a deletion has come too late */
	WITNESS_ACKED				/* with delete_acked, an acknowledgement has removed nothing */
} WitnessKind;

typedef struct Witness
{
	void		(*entry) (const uint8_t *lp, StreamId master, const NodeEntry *e);
	void		(*node) (const StreamNode *n, StreamId master); /* all of its live entries */
	void		(*ids) (WitnessKind kind, StreamId lo, StreamId hi, uint64_t removed);
} Witness;

extern const Witness *stream_witness;	/* of this process; NULL: nobody listens */

#define WITNESS(what, ...) \
	do { \
		if (stream_witness != NULL) \
			stream_witness->what(__VA_ARGS__); \
	} while (0)

#endif							/* STREAM_ENGINE_WITNESS_H */
