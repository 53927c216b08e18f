/*
 * reader_int.h
 *	  What reader.c, reader_batch.c and reader_past.c share.
 */
#ifndef STREAM_READER_INT_H
#define STREAM_READER_INT_H

#include "view/reader.h"
#include "view/unseen.h"
#include "xact/pend.h"

/* One node in the batch: this head, then its listpack, padded to 8 bytes. */
typedef struct BatchNode
{
	StreamId	master;
	StreamId	from;			/* what lies before, in the reader's direction, was read */
	StreamId	last;
	uint32		bytes;
	bool		saved;			/* it is a segment row */
} BatchNode;

#define BATCH_FIRST		(16 * 1024)

struct Reader
{
	Target		t;
	Snapshot	snap;
	OwnView		as_of;
	uint32		removed;		/* pend_removed() and Pend.cuts when it was looked at last */
	uint32		cuts;
	StreamId	lo;
	StreamId	hi;
	bool		reverse;
	bool		looked;
	bool		gives_way;		/* the read may be long, so it lets appends go first */
	bool		skips;			/* the caller leaves out entries, so reading ahead does not pay */

	bool		settled;
	bool		bounded;		/* there was a first look */
	uint32		lowered;		/* SharedStream.lowered then */
	StreamId	last_id;		/* and the stream's last id */
	StreamId	top;			/* merged entries above are left out */

	/* merged entries */
	StreamId	merged_lo;		/* what is not read yet */
	StreamId	merged_hi;
	StreamId	from;			/* where the next batch begins */
	bool		drained;		/* no more batches */
	char	   *batch;
	Size		cap;
	Size		used;
	Size		pos;			/* of the next node */
	NodeIter	it;
	bool		in_node;
	StreamId	node_last;
	Unseen		unseen;
	NodeEntry	merged;
	bool		has_merged;
	List	   *wanted;			/* of Needle */
	NodeFilter *filter;			/* may be NULL */
	uint64		skipped_bytes;	/* of the segment rows that those two have rejected */
	bool		rereads;		/* its predecessor has read some of its range */
	int			read_ahead;		/* the rows to read after skip_rows; 0 before its first call */
	uint64		work;			/* see reader_work */

	/* removed entries */
	bool		in_snapshot;
	bool		rebuilt;		/* all that is left comes from a rebuilt stream */
	StreamId	passed;			/* where the ids of the next batch begin; `from` may skip some */

	/* own entries */
	int			chunk;			/* next */
	uint8	   *copy;			/* of the chunk: it moves when more is added */
	Size		copy_cap;
	NodeIter	own_it;
	bool		in_chunk;
	NodeEntry	own;
	bool		has_own;

	enum
	{
		GIVEN_NONE, GIVEN_MERGED, GIVEN_OWN
	}			given;			/* where the entry given out last came from */
};

static inline Size
batch_size(Size node)
{
	return MAXALIGN(sizeof(BatchNode) + node);
}

static inline bool
is_search(const Reader *r)
{
	return r->wanted != NIL || (r->filter != NULL && r->filter->keys != NIL);
}

/* Whatever is merged from now on lies above last_id. */
static inline void
settle(Reader *r)
{
	r->settled = true;
	if (sid_cmp(r->last_id, r->top) < 0)
		r->top = r->last_id;
	if (r->reverse && sid_cmp(r->top, r->from) < 0)
		r->from = r->top;
}

/* Where the batch after these ids begins; false: there is none. */
static inline bool
step_past(Reader *r, StreamId first, StreamId last)
{
	if (r->reverse)
	{
		r->from = first;
		return sid_cmp(first, r->lo) > 0 && sid_prev(&r->from);
	}
	r->from = last;
	return sid_cmp(last, r->hi) < 0 && sid_next(&r->from);
}

/* reader_batch.c */
extern bool reader_fetch(Reader *r);
extern bool reader_is_unwanted(void *reader, uint8 *lp, StreamId master);

/* reader_past.c */
extern void reader_turn_to_rebuild(Reader *r);
extern void reader_complete_batch(Reader *r, const UndoMark *mark);
extern void reader_drop_hidden(Reader *r);

#endif							/* STREAM_READER_INT_H */
