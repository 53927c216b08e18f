/*
 * pending_owners.c
 *	  The first pending entries of each consumer of a group, for XINFO STREAM FULL.
 *
 * A search for one consumer's entries skips the blocks of the others by a mask of 64 bits.  With
 * more owners than that, a search for each would be quadratic, so one pass collects them all.
 */
#include "postgres.h"

#include "api/common.h"
#include "api/pending_owners.h"

#define SEARCHED_OWNERS_MAX	64

typedef struct OwnedEntry
{
	StreamId	id;
	uint64		time;
	uint64		deliveries;
} OwnedEntry;

typedef struct OwnedList
{
	OwnedEntry *entries;
	uint64		n;
	uint64		room;
} OwnedList;

struct PendingOwners
{
	GroupTarget *gt;
	const ConsumerView *consumers;
	int			nconsumers;
	int64		count;
	OwnedList  *lists;			/* one for each consumer; NULL: search instead */
};

static int
compare_owner(const void *key, const void *member)
{
	const PendingView *row = key;
	const ConsumerView *consumer = member;

	return names_cmp(row->consumer, row->consumer_len, consumer->name, consumer->len);
}

static void
collect(void *arg, const PendingView *row, uint64 now)
{
	PendingOwners *o = arg;
	const ConsumerView *owner = row->consumer == NULL ? NULL :
		bsearch(row, o->consumers, o->nconsumers, sizeof(ConsumerView), compare_owner);
	OwnedList  *list = owner != NULL ? &o->lists[owner - o->consumers] : NULL;

	if (list != NULL && list->n < list->room)
		APPEND(list->entries, list->n, list->room) = (OwnedEntry) {
			row->id, row->time, row->deliveries
		};
}

PendingOwners *
api_pending_owners(GroupTarget *gt, const ConsumerView *consumers, int n, int64 count)
{
	PendingRequest all = {STREAMID_MIN, STREAMID_MAX, COUNT_ALL};
	PendingOwners *o = palloc(sizeof(PendingOwners));
	int			nowners = 0;

	*o = (PendingOwners) {gt, consumers, n, count};
	for (int i = 0; i < n; i++)
		nowners += consumers[i].pending > 0;
	if (nowners <= SEARCHED_OWNERS_MAX)
		return o;

	o->lists = palloc0(n * sizeof(OwnedList));
	for (int i = 0; i < n; i++)
	{
		OwnedList  *list = &o->lists[i];

		list->room = Min(consumers[i].pending, (uint64) count);
		list->entries = palloc_extended(list->room * sizeof(OwnedEntry), MCXT_ALLOC_HUGE);
	}
	if (api_each_pending_of(gt, &all, collect, o) < 0)
		o->lists = NULL;		/* the search will report that the group is gone */
	return o;
}

int64
api_each_pending_owned(PendingOwners *owners, int i, PendingEmit emit, void *arg)
{
	const ConsumerView *c = &owners->consumers[i];
	PendingRequest request = {STREAMID_MIN, STREAMID_MAX, owners->count, {c->name, c->len}};
	uint64		now = strm_now_ms();
	OwnedList  *list;

	if (owners->lists == NULL)
		return c->pending > 0 ? api_each_pending_of(owners->gt, &request, emit, arg) : 0;

	list = &owners->lists[i];
	for (const OwnedEntry *e = list->entries; e < list->entries + list->n; e++)
	{
		PendingView row = {e->id, .owned = true, .time = e->time, .deliveries = e->deliveries};

		emit(arg, &row, now);
	}
	pfree(list->entries);
	return (int64) list->n;
}
