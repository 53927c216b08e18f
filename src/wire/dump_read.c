/*
 * dump_read.c
 *	  Reading a payload: its frame, header, groups and idempotency keys.
 *
 * The nodes come first in a payload.  They are skipped here, and read by dump_entries.c.  Every
 * count is checked against the remaining bytes before memory is taken for it.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "engine/bytes.h"
#include "engine/listpack.h"
#include "wire/crc64.h"
#include "wire/dump.h"
#include "wire/lzf.h"

/* The fewest bytes that each item takes. */
#define MIN_NODE		18
#define MIN_GROUP		5
#define MIN_RECORD		25
#define MIN_CONSUMER	10
#define MIN_PRODUCER	2
#define MIN_PAIR		3
#define RAW_ID			16

#define UNASSIGNED		(DUMP_RELEASED - 1)

bool
dump_check(DumpReader *r, bool good, const char *error)
{
	if (!good && r->error == NULL)
		r->error = error;
	return r->error == NULL;
}

/* --- numbers and strings --- */

static const uint8_t *
get_bytes(DumpReader *r, uint64_t len)
{
	const uint8_t *p = r->in.p;

	if (!dump_check(r, len <= (uint64_t) (r->in.end - p), "It ends too early."))
		return NULL;
	r->in.p += len;
	return p;
}

static uint64_t
get_big_endian(DumpReader *r, int len)
{
	const uint8_t *p = get_bytes(r, len);
	uint64_t	value = 0;

	for (int i = 0; p != NULL && i < len; i++)
		value = value << 8 | p[i];
	return value;
}

static uint64_t
get_number(DumpReader *r)
{
	uint64_t	first = get_big_endian(r, 1);

	if (first < DUMP_NUMBER_14)
		return first;
	if (first < DUMP_NUMBER_32)
		return (first - DUMP_NUMBER_14) << 8 | get_big_endian(r, 1);
	dump_check(r, first <= DUMP_NUMBER_64, "A number has an unknown encoding.");
	return get_big_endian(r, first == DUMP_NUMBER_32 ? 4 : 8);
}

static size_t
get_count(DumpReader *r, size_t item_bytes)
{
	uint64_t	count = get_number(r);
	size_t		fitting = (size_t) (r->in.end - r->in.p) / item_bytes;

	return dump_check(r, count <= fitting, "A count exceeds the remaining bytes.") ? count : 0;
}

static StreamId
get_id(DumpReader *r)
{
	uint64_t	ms = get_number(r);

	return (StreamId) {ms, get_number(r)};
}

static StreamId
get_raw_id(DumpReader *r)
{
	const uint8_t *p = get_bytes(r, RAW_ID);

	return p != NULL ? sid_from_key(p) : STREAMID_MIN;
}

/* A negative time means never. */
static uint64_t
get_time(DumpReader *r)
{
	const uint8_t *p = get_bytes(r, 8);

	return p != NULL && get_u64(p) <= INT64_MAX ? get_u64(p) : 0;
}

static void
unpack_integer(DumpReader *r, int len, DumpBuffer *out)
{
	const uint8_t *p = get_bytes(r, len);
	int64_t		sign = INT64_C(1) << (8 * len - 1);
	char		digits[24];

	if (p == NULL || out == NULL)
		return;
	len = snprintf(digits, sizeof(digits), "%" PRId64, ((int64_t) get_num(p, len) ^ sign) - sign);
	memcpy(dump_reserve(out, len, r->alloc), digits, len);
	out->len = len;
}

static void
unpack_lzf(DumpReader *r, DumpBuffer *out)
{
	uint64_t	packed_len = get_number(r);
	uint64_t	len = get_number(r);
	const uint8_t *packed = get_bytes(r, packed_len);

	if (packed == NULL || out == NULL ||
		!dump_check(r, len > 0 && len <= packed_len * LZF_MAX_RATIO && len < LP_BYTES_MAX,
					"A compressed string has an impossible length."))
		return;
	if (dump_check(r, lzf_unpack(packed, packed_len, dump_reserve(out, len, r->alloc), len),
				   "A compressed string is invalid."))
		out->len = len;
}

/* An encoded string is unpacked into the buffer, or skipped if that is NULL. */
DumpString
dump_get_string(DumpReader *r, DumpBuffer *buffer)
{
	static const DumpString empty = {"", 0};
	uint64_t	encoding;

	if (r->in.p == r->in.end || *r->in.p < DUMP_STRING_INT8 || *r->in.p > DUMP_STRING_LZF)
	{
		uint64_t	len = get_number(r);
		const uint8_t *p = get_bytes(r, len);

		return p != NULL ? (DumpString) {(const char *) p, len} : empty;
	}
	encoding = get_big_endian(r, 1);
	if (r->error != NULL)
		return empty;
	if (buffer != NULL)
		buffer->len = 0;
	if (encoding == DUMP_STRING_LZF)
		unpack_lzf(r, buffer);
	else
		unpack_integer(r, 1 << (encoding - DUMP_STRING_INT8), buffer);
	if (buffer == NULL || r->error != NULL)
		return empty;
	return (DumpString) {(const char *) buffer->data, buffer->len};
}

static DumpString
get_name(DumpReader *r)
{
	DumpBuffer	own = {0};

	return dump_get_string(r, &own);
}

static void *
new_array(DumpReader *r, size_t count, size_t size)
{
	return count > 0 ? memset(r->alloc(NULL, count * size), 0, count * size) : NULL;
}

/* --- groups --- */

/* For structs that begin with their name. */
static int
compare_names(const void *a, const void *b)
{
	const DumpString *x = a;
	const DumpString *y = b;

	if (x->len != y->len)
		return x->len < y->len ? -1 : 1;
	return memcmp(x->bytes, y->bytes, x->len);
}

static void
check_unique(DumpReader *r, const void *items, size_t count, size_t size, const char *error)
{
	DumpString *names;

	if (count < 2 || r->error != NULL)
		return;
	names = new_array(r, count, sizeof(DumpString));
	for (size_t i = 0; i < count; i++)
		names[i] = *(const DumpString *) ((const char *) items + i * size);
	qsort(names, count, sizeof(DumpString), compare_names);
	for (size_t i = 1; i < count; i++)
		dump_check(r, compare_names(&names[i - 1], &names[i]) != 0, error);
}

static int
compare_record(const void *id, const void *record)
{
	return sid_cmp(*(const StreamId *) id, ((const DumpRecord *) record)->id);
}

static void
read_records(DumpReader *r, DumpGroup *g)
{
	g->nrecords = get_count(r, MIN_RECORD);
	g->records = new_array(r, g->nrecords, sizeof(DumpRecord));
	for (size_t i = 0; i < g->nrecords && r->error == NULL; i++)
	{
		DumpRecord *record = &g->records[i];

		record->id = get_raw_id(r);
		record->time = get_time(r);
		record->deliveries = get_number(r);
		record->owner = UNASSIGNED;
		/* Redis lets the count of a fatal XNACK overflow */
		if (record->deliveries > INT64_MAX)
			record->deliveries = INT64_MAX;
		dump_check(r, sid_cmp(record->id, i > 0 ? record[-1].id : STREAMID_MIN) > 0,
				   "The ids of pending entries do not rise.");
	}
}

/* A list of the ids that belong to this owner. */
static void
assign_records(DumpReader *r, DumpGroup *g, size_t owner)
{
	for (size_t n = get_count(r, RAW_ID); n > 0 && r->error == NULL; n--)
	{
		StreamId	id = get_raw_id(r);
		DumpRecord *record = g->nrecords == 0 ? NULL
			: bsearch(&id, g->records, g->nrecords, sizeof(DumpRecord), compare_record);

		if (record != NULL && record->owner == UNASSIGNED)
			record->owner = owner;
		else
			dump_check(r, false, "A consumer has an entry that is not pending, or is another's.");
	}
}

static void
read_group(DumpReader *r, DumpGroup *g)
{
	uint64_t	entries_read;

	g->name = get_name(r);
	g->cursor = get_id(r);
	entries_read = r->type >= DUMP_TYPE_COUNTERS ? get_number(r) : UINT64_MAX;
	g->entries_read = entries_read <= INT64_MAX ? (int64_t) entries_read : -1;
	read_records(r, g);
	g->nconsumers = get_count(r, MIN_CONSUMER);
	g->consumers = new_array(r, g->nconsumers, sizeof(DumpConsumer));
	for (size_t i = 0; i < g->nconsumers && r->error == NULL; i++)
	{
		DumpConsumer *c = &g->consumers[i];

		c->name = get_name(r);
		c->seen = get_time(r);
		c->active = r->type >= DUMP_TYPE_ACTIVE_TIME ? get_time(r) : c->seen;
		assign_records(r, g, i);
	}
	if (r->type >= DUMP_TYPE_RELEASED)
		assign_records(r, g, DUMP_RELEASED);
	for (size_t i = 0; i < g->nrecords; i++)
		dump_check(r, g->records[i].owner != UNASSIGNED, "A pending entry has no consumer.");
	check_unique(r, g->consumers, g->nconsumers, sizeof(DumpConsumer),
				 "Two consumers of a group have the same name.");
}

/* --- the whole --- */

static void
read_pairs(DumpReader *r)
{
	DumpInfo   *info = &r->info;
	DumpBuffer	pairs = {0};

	info->idmp_duration = get_number(r);
	info->idmp_maxsize = get_number(r);
	for (size_t left = get_count(r, MIN_PRODUCER); left > 0 && r->error == NULL; left--)
	{
		DumpPair	pair = {.producer = get_name(r)};

		for (size_t n = get_count(r, MIN_PAIR); n > 0 && r->error == NULL; n--)
		{
			pair.iid = get_name(r);
			pair.id = get_id(r);
			dump_check(r, pair.producer.len > 0 && pair.iid.len > 0 && !sid_is_zero(pair.id),
					   "An idempotency key is empty.");
			memcpy(dump_reserve(&pairs, sizeof(pair), r->alloc), &pair, sizeof(pair));
			pairs.len += sizeof(pair);
			info->npairs++;
		}
	}
	info->pairs = (DumpPair *) pairs.data;
	info->iids_added = get_number(r);
	info->iids_duplicates = get_number(r);
}

static void
read_header(DumpReader *r)
{
	DumpInfo   *info = &r->info;

	info->entries_added = r->entries_left = get_number(r);
	info->last_id = get_id(r);
	if (r->type >= DUMP_TYPE_COUNTERS)
	{
		(void) get_id(r);		/* of the first entry */
		info->max_deleted_id = get_id(r);
		info->entries_added = get_number(r);
	}
	dump_check(r, r->entries_left <= info->entries_added && info->entries_added <= INT64_MAX,
			   "The number of entries added is out of range.");
	/* XSETID of early versions does not keep them in order */
	if (sid_cmp(info->max_deleted_id, info->last_id) > 0)
		info->max_deleted_id = info->last_id;
}

static bool
read_frame(DumpReader *r, const uint8_t *payload, size_t len)
{
	uint64_t	checksum;

	if (!dump_check(r, len > DUMP_FOOTER_BYTES, "It is too short."))
		return false;
	/* a server with "rdbchecksum no" may write 0 */
	checksum = get_u64(payload + len - 8);
	if (!dump_check(r, checksum == 0 || checksum == crc64_jones(payload, len - 8),
					"The checksum is wrong."))
		return false;
	r->type = payload[0];
	r->in = (DumpCursor) {payload + 1, payload + len - DUMP_FOOTER_BYTES};
	snprintf(r->message, sizeof(r->message),
			 "Its type is %d, which is not a stream of a known Redis version.", r->type);
	return dump_check(r, r->type == DUMP_TYPE_BASIC || r->type == DUMP_TYPE_COUNTERS ||
					  r->type == DUMP_TYPE_ACTIVE_TIME || r->type == DUMP_TYPE_IDMP ||
					  r->type == DUMP_TYPE_RELEASED, r->message);
}

bool
dump_open(DumpReader *r, const uint8_t *payload, size_t len, DumpRealloc alloc)
{
	DumpInfo   *info = &r->info;
	const uint8_t *nodes;

	*r = (DumpReader) {.alloc = alloc};
	if (!read_frame(r, payload, len))
		return false;
	r->nodes_left = get_count(r, MIN_NODE);
	nodes = r->in.p;
	for (uint64_t i = 0; i < 2 * r->nodes_left && r->error == NULL; i++)
		(void) dump_get_string(r, NULL);
	read_header(r);
	info->ngroups = get_count(r, MIN_GROUP);
	info->groups = new_array(r, info->ngroups, sizeof(DumpGroup));
	for (size_t i = 0; i < info->ngroups && r->error == NULL; i++)
		read_group(r, &info->groups[i]);
	check_unique(r, info->groups, info->ngroups, sizeof(DumpGroup),
				 "Two groups have the same name.");
	if (r->type >= DUMP_TYPE_IDMP)
		read_pairs(r);
	dump_check(r, r->in.p == r->in.end, "Bytes are left over at its end.");
	r->in.p = nodes;
	return r->error == NULL;
}
