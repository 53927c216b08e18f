/*
 * dump_write.c
 *	  Writing a payload.  Strings are not compressed.
 */
#include <stdlib.h>

#include "engine/bytes.h"
#include "engine/node.h"
#include "wire/crc64.h"
#include "wire/dump.h"

/* Redis' defaults for stream-node-max-bytes and stream-node-max-entries */
#define MAX_NODE_BYTES		4096
#define MAX_NODE_ENTRIES	100

/* Newest first. */
static const struct
{
	unsigned long major;
	unsigned long minor;
	DumpFormat	format;
}			releases[] =

{
	{8, 8, {DUMP_TYPE_RELEASED, 14, false}},
	{8, 6, {DUMP_TYPE_IDMP, 13, true}},
	{7, 2, {DUMP_TYPE_ACTIVE_TIME, 11, true}},
	{7, 0, {DUMP_TYPE_COUNTERS, 10, true}},
	{5, 0, {DUMP_TYPE_BASIC, 9, true}},
};

const DumpFormat *
dump_format(const char *version)
{
	static const DumpFormat valkey = {DUMP_TYPE_ACTIVE_TIME, 80, false};
	char	   *end;
	unsigned long major;
	unsigned long minor;

	if (strcmp(version, "valkey") == 0)
		return &valkey;
	if (version[strspn(version, "0123456789.")] != '\0')
		return NULL;
	major = strtoul(version, &end, 10);
	minor = *end == '.' ? strtoul(end + 1, NULL, 10) : 0;
	for (size_t i = 0; i < sizeof(releases) / sizeof(releases[0]); i++)
		if (major > releases[i].major || (major == releases[i].major && minor >= releases[i].minor))
			return &releases[i].format;
	return NULL;
}

const DumpFormat *
dump_latest_format(void)
{
	return &releases[0].format;
}

/* --- numbers and strings --- */

static void
put_bytes(DumpWriter *w, const void *bytes, size_t len)
{
	if (len > 0)
		memcpy(dump_reserve(&w->out, len, w->alloc), bytes, len);
	w->out.len += len;
}

static void
put_little_endian(DumpWriter *w, uint64_t value, int len)
{
	put_num(dump_reserve(&w->out, len, w->alloc), value, len);
	w->out.len += len;
}

static void
store_big_endian(uint8_t *p, uint64_t value, int len)
{
	for (int i = 0; i < len; i++)
		p[i] = (uint8_t) (value >> 8 * (len - 1 - i));
}

static void
put_big_endian(DumpWriter *w, uint64_t value, int len)
{
	store_big_endian(dump_reserve(&w->out, len, w->alloc), value, len);
	w->out.len += len;
}

static void
put_number(DumpWriter *w, uint64_t value)
{
	if (value < 1 << 6)
		put_big_endian(w, value, 1);
	else if (value < 1 << 14)
		put_big_endian(w, DUMP_NUMBER_14 << 8 | value, 2);
	else
	{
		put_big_endian(w, value <= UINT32_MAX ? DUMP_NUMBER_32 : DUMP_NUMBER_64, 1);
		put_big_endian(w, value, value <= UINT32_MAX ? 4 : 8);
	}
}

static void
put_string(DumpWriter *w, DumpString s)
{
	put_number(w, s.len);
	put_bytes(w, s.bytes, s.len);
}

static void
put_id(DumpWriter *w, StreamId id)
{
	put_number(w, id.ms);
	put_number(w, id.seq);
}

static void
put_raw_id(DumpWriter *w, StreamId id)
{
	put_big_endian(w, id.ms, 8);
	put_big_endian(w, id.seq, 8);
}

static bool
same_string(DumpString a, DumpString b)
{
	return a.len == b.len && memcmp(a.bytes, b.bytes, a.len) == 0;
}

/* --- entries --- */

static void
put_listpack(DumpWriter *w, const uint8_t *lp)
{
	const uint8_t *end = lp + lp_bytes(lp);
	const uint8_t *from = lp + sizeof(uint32_t);
	bool		pad = w->format->padded && lp_bytes(lp) > MAX_NODE_BYTES;
	size_t		total = lp_bytes(lp);

	for (const uint8_t *p = lp_first(lp); pad && !lp_at_end(p); p = lp_next(p))
		total += dump_padded_size(p, end) > 0;
	put_number(w, total);
	put_little_endian(w, total, sizeof(uint32_t));
	for (const uint8_t *p = lp_first(lp); pad && !lp_at_end(p); p = lp_next(p))
	{
		size_t		size = dump_padded_size(p, end);

		if (size == 0)
			continue;
		put_bytes(w, from, p + size - from);
		put_big_endian(w, 0, 1);
		/* it is no longer the backlen's first byte, so it gets the continuation bit */
		put_big_endian(w, p[size] | 0x80, 1);
		from = p + size + 1;
	}
	put_bytes(w, from, end - from);
}

static void
flush_node(DumpWriter *w)
{
	if (w->node.len == 0)
		return;
	put_number(w, sizeof(StreamId));
	put_raw_id(w, w->master);
	put_listpack(w, w->node.data);
	w->nodes++;
	w->node.len = 0;
}

void
dump_begin(DumpWriter *w, const DumpFormat *format, size_t reserved, DumpRealloc alloc)
{
	*w = (DumpWriter) {.alloc = alloc, .format = format, .start = reserved};
	(void) dump_reserve(&w->out, reserved + MAX_NODE_BYTES, alloc);
	w->out.len = reserved;
	put_big_endian(w, format->type, 1);
	/* the number of nodes, filled in at the end */
	put_big_endian(w, DUMP_NUMBER_32, 1);
	put_big_endian(w, 0, 4);
}

void
dump_add(DumpWriter *w, StreamId id, const uint8_t *fields)
{
	size_t		more = w->node.len > 0 ? node_entry_size(w->node.data, w->master, id, fields) : 0;

	if (w->length++ == 0)
		w->first_id = id;
	if (more > 0 && w->node.len + more <= MAX_NODE_BYTES &&
		node_live(w->node.data) < MAX_NODE_ENTRIES)
	{
		(void) dump_reserve(&w->node, more, w->alloc);
		node_append(w->node.data, w->master, id, fields);
	}
	else
	{
		flush_node(w);
		w->master = id;
		node_create(dump_reserve(&w->node, node_size_one(fields), w->alloc), fields);
	}
	w->node.len = node_bytes(w->node.data);
}

/* --- groups --- */

/* The records of each owner, chained in id order.  The last list has the released ones. */
typedef struct OwnerLists
{
	size_t	   *count;
	size_t	   *first;
	size_t	   *next;
} OwnerLists;

static OwnerLists
list_by_owner(DumpWriter *w, const DumpGroup *g, size_t released_to)
{
	size_t		nlists = g->nconsumers + 1;
	size_t		bytes = (2 * nlists + g->nrecords) * sizeof(size_t);
	size_t	   *block = memset(w->alloc(NULL, bytes), 0, bytes);
	OwnerLists	lists = {block, block + nlists, block + 2 * nlists};

	for (size_t i = g->nrecords; i-- > 0;)
	{
		size_t		owner = g->records[i].owner;

		if (owner == DUMP_RELEASED)
			owner = released_to;
		lists.next[i] = lists.first[owner];
		lists.first[owner] = i;
		lists.count[owner]++;
	}
	return lists;
}

static void
put_owned(DumpWriter *w, const DumpGroup *g, const OwnerLists *lists, size_t owner)
{
	size_t		record = lists->first[owner];

	put_number(w, lists->count[owner]);
	for (size_t i = 0; i < lists->count[owner]; i++, record = lists->next[record])
		put_raw_id(w, g->records[record].id);
}

static void
put_consumers(DumpWriter *w, const DumpGroup *g)
{
	static const DumpConsumer stand_in = {
		.name = {DUMP_RELEASED_OWNER, sizeof(DUMP_RELEASED_OWNER) - 1}
	};
	bool		has_released = w->format->type >= DUMP_TYPE_RELEASED;
	size_t		released_to = g->nconsumers;
	size_t		n;
	OwnerLists	lists;

	for (size_t i = 0; i < g->nconsumers && !has_released; i++)
		if (same_string(g->consumers[i].name, stand_in.name))
			released_to = i;
	lists = list_by_owner(w, g, released_to);
	n = g->nconsumers + (!has_released && lists.count[g->nconsumers] > 0);
	put_number(w, n);
	for (size_t i = 0; i < n; i++)
	{
		const DumpConsumer *c = i < g->nconsumers ? &g->consumers[i] : &stand_in;

		put_string(w, c->name);
		put_little_endian(w, c->seen, 8);
		if (w->format->type >= DUMP_TYPE_ACTIVE_TIME)
			put_little_endian(w, c->active != 0 ? c->active : UINT64_MAX, 8);
		put_owned(w, g, &lists, i);
	}
	if (has_released)
		put_owned(w, g, &lists, g->nconsumers);
}

static void
put_group(DumpWriter *w, const DumpGroup *g)
{
	put_string(w, g->name);
	put_id(w, g->cursor);
	if (w->format->type >= DUMP_TYPE_COUNTERS)
		put_number(w, (uint64_t) g->entries_read);
	put_number(w, g->nrecords);
	for (size_t i = 0; i < g->nrecords; i++)
	{
		const DumpRecord *record = &g->records[i];

		put_raw_id(w, record->id);
		put_little_endian(w, record->owner == DUMP_RELEASED ? 0 : record->time, 8);
		put_number(w, record->deliveries);
	}
	put_consumers(w, g);
}

/* --- the whole --- */

/* How many pairs from this one on have its producer. */
static size_t
producer_run(const DumpInfo *info, size_t from)
{
	size_t		to = from + 1;

	while (to < info->npairs && same_string(info->pairs[to].producer, info->pairs[from].producer))
		to++;
	return to - from;
}

static void
put_pairs(DumpWriter *w, const DumpInfo *info)
{
	size_t		producers = 0;

	put_number(w, info->idmp_duration);
	put_number(w, info->idmp_maxsize);
	for (size_t i = 0; i < info->npairs; i += producer_run(info, i))
		producers++;
	put_number(w, producers);
	for (size_t i = 0; i < info->npairs;)
	{
		size_t		n = producer_run(info, i);

		put_string(w, info->pairs[i].producer);
		put_number(w, n);
		for (; n > 0; n--, i++)
		{
			put_string(w, info->pairs[i].iid);
			put_id(w, info->pairs[i].id);
		}
	}
	put_number(w, info->iids_added);
	put_number(w, info->iids_duplicates);
}

void
dump_finish(DumpWriter *w, const DumpInfo *info)
{
	flush_node(w);
	store_big_endian(w->out.data + w->start + 2, w->nodes, 4);
	put_number(w, w->length);
	put_id(w, info->last_id);
	if (w->format->type >= DUMP_TYPE_COUNTERS)
	{
		put_id(w, w->first_id);
		put_id(w, info->max_deleted_id);
		put_number(w, info->entries_added);
	}
	put_number(w, info->ngroups);
	for (size_t i = 0; i < info->ngroups; i++)
		put_group(w, &info->groups[i]);
	if (w->format->type >= DUMP_TYPE_IDMP)
		put_pairs(w, info);
	put_little_endian(w, w->format->rdb_version, 2);
	put_little_endian(w, crc64_jones(w->out.data + w->start, w->out.len - w->start), 8);
}
