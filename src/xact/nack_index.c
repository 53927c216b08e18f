/*
 * nack_index.c
 *	  Looking up the entries that the transaction has released with xnack.
 *
 * A stream's operations are indexed backward, only as far as a lookup needs.  So each is read once,
 * however many deliveries precede it.
 */
#include "postgres.h"

#include "miscadmin.h"

#include "xact/gops.h"
#include "xact/nack_index.h"

typedef struct IndexedStream
{
	const Pend *pend;			/* key */
	int			from_op;		/* this one and all later ones are indexed */
} IndexedStream;

typedef struct NackKey
{
	uint64		group;			/* address of the GroupPend; this type leaves no padding */
	StreamId	id;
} NackKey;

typedef struct Nack
{
	NackKey		key;
	int			op;				/* the latest */
} Nack;

static HTAB *
make_table(Size keysize, Size entrysize)
{
	HASHCTL		ctl = {.keysize = keysize, .entrysize = entrysize, .hcxt = CurrentMemoryContext};

	return hash_create("stream nack index", 16, &ctl, HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
}

static void
add_operation(NackIndex *index, const Pend *p, int at)
{
	const GroupOp *o = &p->gops[at];
	Gop			op;

	CHECK_FOR_INTERRUPTS();
	if (!o->nack)
		return;
	(void) gop_decode(&op, p->gop_bytes + o->offset, p->gop_used - o->offset);
	for (uint32 k = 0; k < op.nrecords; k++)
	{
		NackKey		key = {(uintptr_t) o->group, gop_record(&op, k).id};
		bool		found;
		Nack	   *nack = hash_search(index->nacks, &key, HASH_ENTER, &found);

		if (!found)
			nack->op = at;
	}
}

bool
nack_index_has(NackIndex *index, const Pend *p, int first_op, int end_op, StreamId id)
{
	IndexedStream *stream;
	NackKey		key;
	const Nack *nack;
	bool		found;

	if (end_op >= p->ngops)
		return false;
	if (index->streams == NULL)
	{
		index->streams = make_table(sizeof(const Pend *), sizeof(IndexedStream));
		index->nacks = make_table(sizeof(NackKey), sizeof(Nack));
	}
	stream = hash_search(index->streams, &p, HASH_ENTER, &found);
	if (!found)
		stream->from_op = p->ngops;
	while (stream->from_op > end_op)
		add_operation(index, p, --stream->from_op);
	key = (NackKey) {(uintptr_t) p->gops[first_op].group, id};
	nack = hash_search(index->nacks, &key, HASH_FIND, NULL);
	return nack != NULL && nack->op >= end_op;
}

void
nack_index_free(NackIndex *index)
{
	if (index->streams == NULL)
		return;
	hash_destroy(index->streams);
	hash_destroy(index->nacks);
}
