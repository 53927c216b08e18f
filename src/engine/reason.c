/*
 * reason.c
 *	  Why pending records of a group failed last.
 *
 * Few records have a reason, so they lie in a tree of their own, by id.  A reason goes
 * with its record:
 *
 *		reasons --rax by id--> | time | len | text |
 *
 * Locking: as said in group.h.
 */
#include "bytes.h"
#include "group_int.h"
#include "rax_walk.h"

typedef struct Reason
{
	uint64_t	time:48;		/* ms; 0: unknown.  It is not stored. */
	uint64_t	len:16;
	char text[];
} Reason;

_Static_assert(GROUP_NAME_MAX <= UINT16_MAX, "Reason.len is too small");

static Reason *
find_reason(const Arena *a, const StreamGroup *g, StreamId id)
{
	uint8_t		key[16];
	uint64_t	h;

	if (g->reasons.nkeys == 0)
		return NULL;
	sid_to_key(id, key);
	return rax_find(a, &g->reasons, key, 16, &h) ? arena_ptr(a, h) : NULL;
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
copy_reason(void *arg, const uint8_t *key, size_t len, uint64_t value)
{
	ReasonsOut *o = arg;
	const Reason *r = arena_ptr(o->a, value);
	size_t		at = o->size;

	o->size += len + 2 + r->len;
	if (o->size <= o->cap)
		memcpy(put_num(put_sid(o->out + at, sid_from_key(key)), r->len, 2), r->text, r->len);
}

size_t
reasons_copy(const Arena *a, const StreamGroup *g, uint8_t *out, size_t cap)
{
	ReasonsOut	o = {.a = a, .out = out, .cap = cap};

	rax_each(a, &g->reasons, copy_reason, &o);
	return o.size;
}

bool
reason_set(Arena *a, StreamGroup *g, StreamId id, const char *text, uint32_t len, ArenaUse use)
{
	EngHandle	h = arena_alloc(a, sizeof(Reason) + len, use);
	uint8_t		key[16];
	uint64_t	before;
	EngStatus	st;

	if (h == 0)
		return false;
	((Reason *) arena_ptr(a, h))->time = 0;
	((Reason *) arena_ptr(a, h))->len = len;
	memcpy(((Reason *) arena_ptr(a, h))->text, text, len);
	sid_to_key(id, key);
	st = rax_insert(a, &g->reasons, key, 16, h, &before, use);
	if (st == ENG_EXISTS)
		arena_free(a, before);
	else if (st != ENG_OK)
		arena_free(a, h);
	return st == ENG_OK || st == ENG_EXISTS;
}

void
reason_remove(Arena *a, StreamGroup *g, StreamId id)
{
	uint8_t		key[16];
	uint64_t	h;

	if (g->reasons.nkeys == 0)
		return;
	sid_to_key(id, key);
	if (rax_remove(a, &g->reasons, key, 16, &h))
		arena_free(a, h);
}

void
reason_charge(ArenaCharge *c, uint32_t len, uint32_t n)
{
	arena_charge_exact(c, sizeof(Reason) + len, n);
	rax_charge(c, 16, n);
}

static void
free_reason(void *arg, uint64_t value)
{
	arena_free(arg, value);
}

void
reasons_clear(Arena *a, StreamGroup *g)
{
	rax_clear(a, &g->reasons, free_reason, a);
}

const char *
reasons_check(const Arena *a, const StreamGroup *g)
{
	const char *problem = rax_check(a, &g->reasons);
	uint8_t		key[16] = {0};
	PendingRecord r;

	for (RaxSeek op = RAX_GE; problem == NULL && rax_seek(a, &g->reasons, op, key, 16, key, NULL, NULL); op = RAX_GT)
		if (!pending_get(a, &g->pending, sid_from_key(key), &r))
			return "a reason belongs to no pending record";
	return problem;
}
