/*
 * auto_ack.c
 *	  Deliveries that are acknowledged when their transaction commits.
 *
 * Until then they are ordinary deliveries.  The marks are part of the operation list, so a
 * rollback to a savepoint undoes them.  The entries stay in flight, so their acknowledgement
 * needs neither a lock nor the overlay.  The journal gets the same operations as from xack.
 */
#include "postgres.h"

#include "miscadmin.h"

#include "xact/auto_ack.h"

typedef struct CancelKey
{
	const GroupPend *group;
	StreamId	id;				/* 0-0: all entries */
} CancelKey;

/* The last operation that cancels earlier automatic acknowledgements of an entry. */
typedef struct Cancel
{
	CancelKey	key;
	int			op;
} Cancel;

void
auto_ack_mark_read(Pend *p, int first)
{
	/* A read also records the failed entries that it passes over. */
	for (GroupOp *o = p->gops + first; o < p->gops + p->ngops; o++)
		o->auto_ack = (o->kind == GOP_DELIVER && (o->flags & GOP_DEAD) == 0) ||
			(o->kind == GOP_SET && (o->flags & GOP_ACTIVE) != 0);
}

void
auto_ack_mark_nack(Pend *p, int first)
{
	for (int i = first; i < p->ngops; i++)
		p->gops[i].nack = true;
}

static void
read_op(const Pend *p, int i, Gop *op)
{
	(void) gop_decode(op, p->gop_bytes + p->gops[i].offset, p->gop_used - p->gops[i].offset);
}

/*
 * Does the operation end an earlier delivery of its entries?  If one of them is pending at
 * commit, that is then a different delivery.  Claims and releases other than xnack do not
 * count: the transaction has done the work, and nobody must repeat it.
 */
static bool
cancels(const GroupOp *o)
{
	return o->nack || o->kind == GOP_ACK || o->kind == GOP_DESTROY ||
		(o->kind == GOP_DELIVER && !o->auto_ack && (o->flags & GOP_KEEP) == 0);
}

static Cancel *
search(HTAB *table, const GroupPend *group, StreamId id, HASHACTION action)
{
	CancelKey	key;

	memset(&key, 0, sizeof(key));
	key.group = group;
	key.id = id;
	return hash_search(table, &key, action, NULL);
}

/* NULL if there are none, which is the usual case. */
static HTAB *
find_cancels(const Pend *p, int first)
{
	HTAB	   *table = NULL;

	for (int i = first; i < p->ngops; i++)
	{
		Gop			op;

		if (!cancels(&p->gops[i]))
			continue;
		if (table == NULL)
		{
			HASHCTL		ctl = {.keysize = sizeof(CancelKey), .entrysize = sizeof(Cancel)};

			ctl.hcxt = pend_context();
			table = hash_create("stream auto-ack", 16, &ctl, HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
		}
		read_op(p, i, &op);
		if (op.kind == GOP_DESTROY)
			search(table, p->gops[i].group, STREAMID_MIN, HASH_ENTER)->op = i;
		for (uint32 k = 0; k < op.nrecords; k++)
			search(table, p->gops[i].group, gop_record(&op, k).id, HASH_ENTER)->op = i;
	}
	return table;
}

static bool
is_cancelled(HTAB *table, const GroupPend *group, StreamId id, int delivery)
{
	const Cancel *cancel = table != NULL ? search(table, group, id, HASH_FIND) : NULL;

	return cancel != NULL && cancel->op > delivery;
}

static void
append_ack(Pend *p, int delivery, HTAB *table)
{
	GroupPend  *group = p->gops[delivery].group;
	Gop			ack = {.kind = GOP_ACK, .group_len = group->len};
	Gop			op;
	GopRecord  *records;

	if (is_cancelled(table, group, STREAMID_MIN, delivery))
		return;
	read_op(p, delivery, &op);
	records = palloc(op.nrecords * sizeof(GopRecord));
	for (uint32 k = 0; k < op.nrecords; k++)
	{
		StreamId	id = gop_record(&op, k).id;

		if (!is_cancelled(table, group, id, delivery))
			records[ack.nrecords++] = (GopRecord) {.id = id};
	}
	if (ack.nrecords > 0)
	{
		gpend_reserve(p, group, 1, gop_size(&ack));
		gpend_add(p, group, &ack, NULL, records, false);
	}
	pfree(records);
}

void
auto_ack_append(Pend *p)
{
	int			end = p->ngops;
	int			first = 0;
	HTAB	   *table;

	while (first < end && !p->gops[first].auto_ack)
		first++;
	table = find_cancels(p, first);
	for (int i = first; i < end; i++)
	{
		CHECK_FOR_INTERRUPTS();
		if (p->gops[i].auto_ack)
			append_ack(p, i, table);
	}
	if (table != NULL)
		hash_destroy(table);
}
