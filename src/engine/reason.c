/*
 * reason.c
 *	  Why pending records of a group failed last.
 *
 * Few records have a reason, so they lie in a tree of their own, by id.  A reason goes
 * with its record:
 *
 *		reasons --> | IdNode | time | len | text |
 *
 * Each block is a node of that tree, so a commit reserves no more than its reasons will take.
 *
 * Locking: as said in group.h.
 */
#include "bytes.h"
#include "group_int.h"

typedef struct Reason
{
	IdNode		node;
	uint64_t	time:48;		/* ms; 0: unknown.  It is not stored. */
	uint64_t	len:16;
	char text[];
} Reason;

_Static_assert(GROUP_NAME_MAX <= UINT16_MAX, "Reason.len is too small");

/* The handle of the id's reason, or 0. */
static EngHandle
find_handle(const Arena *a, const StreamGroup *g, StreamId id)
{
	EngHandle	h = g->reasons.nkeys > 0 ? idtree_next(a, &g->reasons, id, 0) : 0;

	return h != 0 && sid_cmp(((Reason *) arena_ptr(a, h))->node.key, id) == 0 ? h : 0;
}

static Reason *
find_reason(const Arena *a, const StreamGroup *g, StreamId id)
{
	EngHandle	h = find_handle(a, g, id);

	return h != 0 ? arena_ptr(a, h) : NULL;
}

const char *
group_reason(const Arena *a, const StreamGroup *g, StreamId id, uint32_t *len)
{
	const Reason *r = find_reason(a, g, id);

	if (r == NULL)
		return NULL;
	*len = r->len;
	return r->text;
}

uint64_t
group_reason_time(const Arena *a, const StreamGroup *g, StreamId id)
{
	const Reason *r = find_reason(a, g, id);

	return r != NULL ? r->time : 0;
}

void
group_reason_stamp(const Arena *a, StreamGroup *g, StreamId id, uint64_t time)
{
	Reason	   *r = find_reason(a, g, id);

	if (r != NULL)
		r->time = time;
}

typedef struct ReasonsOut
{
	const Arena *a;
	uint8_t    *out;
	size_t		cap;
	size_t		size;
} ReasonsOut;

static void
copy_subtree(ReasonsOut *o, EngHandle h)
{
	while (h != 0)
	{
		const Reason *r = arena_ptr(o->a, h);
		size_t		at;

		copy_subtree(o, r->node.child[0]);
		at = o->size;
		o->size += sizeof(StreamId) + 2 + r->len;
		if (o->size <= o->cap)
			memcpy(put_num(put_sid(o->out + at, r->node.key), r->len, 2), r->text, r->len);
		h = r->node.child[1];
	}
}

size_t
reasons_copy(const Arena *a, const StreamGroup *g, uint8_t *out, size_t cap)
{
	ReasonsOut	o = {.a = a, .out = out, .cap = cap};

	copy_subtree(&o, g->reasons.root);
	return o.size;
}

bool
reason_set(Arena *a, StreamGroup *g, StreamId id, const char *text, uint32_t len, ArenaUse use)
{
	EngHandle	h = arena_alloc(a, sizeof(Reason) + len, use);
	Reason	   *r;

	if (h == 0)
		return false;
	r = arena_ptr(a, h);
	*r = (Reason) {.node.key = id, .len = len};
	memcpy(r->text, text, len);
	reason_remove(a, g, id);
	idtree_link(a, &g->reasons, h);
	return true;
}

void
reason_remove(Arena *a, StreamGroup *g, StreamId id)
{
	EngHandle	h = find_handle(a, g, id);

	if (h == 0)
		return;
	idtree_unlink(a, &g->reasons, h);
	arena_free(a, h);
}

void
reason_charge(ArenaCharge *c, uint32_t len, uint32_t n)
{
	arena_charge_exact(c, sizeof(Reason) + len, n);
}

void
reasons_clear(Arena *a, StreamGroup *g)
{
	idtree_clear(a, &g->reasons);
}

const char *
reasons_check(const Arena *a, const StreamGroup *g)
{
	const char *problem = idtree_check(a, &g->reasons);
	PendingRecord r;

	if (problem != NULL)
		return problem;
	for (EngHandle h = idtree_next(a, &g->reasons, STREAMID_MIN, 0); h != 0;)
	{
		StreamId	id = ((const IdNode *) arena_ptr(a, h))->key;

		if (!pending_get(a, &g->pending, id, &r))
			return "a reason belongs to no pending record";
		h = idtree_next(a, &g->reasons, id, h);
	}
	return NULL;
}
