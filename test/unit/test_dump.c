/*
 * test_dump.c
 *	  Payloads of DUMP: checksum, LZF, and random streams through every format and back.
 */
#include "dump_memory.h"
#include "unit.h"
#include "gen.h"
#include "wire/crc64.h"
#include "wire/dump.h"
#include "wire/lzf.h"

#define MAX_ENTRIES	300
#define MAX_RECORDS	40

static const char *const versions[] = {"6.2", "7.0", "7.2", "8.6", "8.8", "valkey"};

#define NVERSIONS	(sizeof(versions) / sizeof(versions[0]))

typedef struct Model
{
	size_t		length;
	StreamId	ids[MAX_ENTRIES];
	uint8_t    *fields[MAX_ENTRIES];
	DumpInfo	info;
	DumpGroup	group;
	DumpRecord	records[MAX_RECORDS];
	DumpConsumer consumers[2];
	DumpPair	pairs[3];
} Model;

static bool
unpacks(const char *packed, size_t len, const char *want)
{
	uint8_t		out[64];

	return lzf_unpack((const uint8_t *) packed, len, out, strlen(want)) &&
		memcmp(out, want, strlen(want)) == 0;
}

static void
test_primitives(void)
{
	CHECK(crc64_jones((const uint8_t *) "123456789", 9) == UINT64_C(0xE9C6D914C4B8D9CA));
	CHECK(unpacks("\001ab\040\001", 5, "ababa"));
	CHECK(unpacks("\000a\340\002\000", 5, "aaaaaaaaaaaa"));
	CHECK(!unpacks("\001ab\040\002", 5, "ababa"));	/* from before the start */
	CHECK(!unpacks("\001ab\040\001", 5, "abab"));
	CHECK(!unpacks("\001ab\040\001", 5, "ababab"));
	CHECK(!unpacks("\001ab\340", 4, "ab"));
	CHECK(!unpacks("\002ab", 3, "abc"));
	CHECK(dump_format("4.0.14") == NULL && dump_format("") == NULL && dump_format("7x") == NULL);
	CHECK_EQ(dump_format("8.10.1")->type, DUMP_TYPE_RELEASED);
}

static void
advance(StreamId *id)
{
	if (unit_one_in(3))
		id->seq += 1 + unit_below(3);
	else
		*id = (StreamId) {id->ms + 1 + (unit_rand() >> unit_between(10, 63)), unit_rand() >> 1};
}

static void
make_model(Model *m)
{
	StreamId	id = STREAMID_MIN;

	*m = (Model) {
		.length = unit_below(MAX_ENTRIES),
		.consumers = {{{"", 0}, 5, 0}, {{"b", 1}, 7, 6}},
		.pairs = {{{"p", 1}, {"1", 1}, {1, 0}}, {{"p", 1}, {"2", 1}, {3, 0}},
		{{"q", 1}, {"1", 1}, {2, 0}}}
	};
	for (size_t i = 0; i < m->length; i++)
	{
		advance(&id);
		m->ids[i] = id;
		m->fields[i] = gen_fields((unsigned) unit_below(2), unit_one_in(50) ? 6000 : 40);
	}
	m->group = (DumpGroup) {
		{"g", 1}, id, (int64_t) unit_below(3) - 1, m->records, unit_below(MAX_RECORDS),
		m->consumers, 2
	};
	m->info = (DumpInfo) {id, id, m->length + 3, &m->group, 1, 100, 20, m->pairs, 3, 4, 5};
	id = STREAMID_MIN;
	for (size_t i = 0; i < m->group.nrecords; i++)
	{
		bool		released = unit_one_in(4);

		advance(&id);
		m->records[i] = (DumpRecord) {
			id, released ? 0 : unit_rand() >> 16, unit_rand() >> unit_between(1, 63),
			released ? DUMP_RELEASED : unit_below(2)
		};
	}
}

static DumpBuffer
write_model(const Model *m, const DumpFormat *format)
{
	DumpWriter	w;

	dump_begin(&w, format, 0, dump_realloc);
	for (size_t i = 0; i < m->length; i++)
		dump_add(&w, m->ids[i], m->fields[i]);
	dump_finish(&w, &m->info);
	return w.out;
}

static void
check_entries(const Model *m, DumpReader *r)
{
	size_t		n = 0;
	StreamId	id;
	const uint8_t *fields;

	while (dump_next(r, &id, &fields))
	{
		if (fields == NULL || !CHECK(n < m->length))
			continue;
		CHECK(sid_cmp(id, m->ids[n]) == 0 && lp_bytes(fields) == lp_bytes(m->fields[n]) &&
			  memcmp(fields, m->fields[n], lp_bytes(fields)) == 0);
		n++;
	}
	CHECK(r->error == NULL && n == m->length);
}

static void
check_group(const DumpGroup *want, const DumpGroup *got, int type)
{
	CHECK(sid_cmp(got->cursor, want->cursor) == 0);
	CHECK(got->entries_read == (type >= DUMP_TYPE_COUNTERS ? want->entries_read : -1));
	CHECK(got->consumers[0].active == (type >= DUMP_TYPE_ACTIVE_TIME ? 0 : 5));
	CHECK(got->consumers[1].seen == 7 && got->consumers[1].name.bytes[0] == 'b');
	if (!CHECK(got->nrecords == want->nrecords))
		return;
	for (size_t i = 0; i < want->nrecords; i++)
	{
		const DumpRecord *a = &want->records[i];
		const DumpRecord *b = &got->records[i];

		CHECK(sid_cmp(a->id, b->id) == 0 && a->time == b->time && a->deliveries == b->deliveries);
		CHECK(b->owner == (a->owner == DUMP_RELEASED && type < DUMP_TYPE_RELEASED ? 2 : a->owner));
	}
}

/* With a zero checksum, a payload that lacks its last bytes must still be refused. */
static void
check_truncated(DumpBuffer payload)
{
	size_t		len = payload.len - 1 - unit_below(payload.len - DUMP_FOOTER_BYTES);
	DumpReader	r;

	CHECK(!dump_open(&r, payload.data, len, dump_realloc));
	memset(payload.data + len - DUMP_FOOTER_BYTES, 0, DUMP_FOOTER_BYTES);
	CHECK(!dump_open(&r, payload.data, len, dump_realloc));
}

static void
test_round_trip(const DumpFormat *format)
{
	static Model m;
	DumpBuffer	payload;
	DumpReader	r;

	make_model(&m);
	payload = write_model(&m, format);
	if (CHECK(dump_open(&r, payload.data, payload.len, dump_realloc)))
	{
		CHECK(sid_cmp(r.info.last_id, m.info.last_id) == 0);
		CHECK_EQ(r.info.entries_added, m.length + (format->type >= DUMP_TYPE_COUNTERS ? 3 : 0));
		CHECK_EQ(r.info.npairs, format->type >= DUMP_TYPE_IDMP ? 3 : 0);
		CHECK(r.info.npairs == 0 ||
			  (r.info.pairs[2].producer.bytes[0] == 'q' && r.info.pairs[1].id.ms == 3));
		check_group(&m.group, r.info.groups, format->type);
		check_entries(&m, &r);
	}
	check_truncated(payload);
	for (size_t i = 0; i < m.length; i++)
		free(m.fields[i]);
	dump_free_all();
}

/* Only a value of this length makes an older format longer. */
static void
test_padding(size_t len, size_t padding)
{
	static Model m;
	char	   *value = calloc(len + 1, 1);
	DumpBuffer	padded;
	DumpReader	r;

	m = (Model) {.length = 1, .ids = {{1, 0}}, .info = {.last_id = {1, 0}, .entries_added = 1}};
	m.fields[0] = GEN("a", memset(value, 'x', len), "b", "2");
	padded = write_model(&m, dump_format("7.2"));
	/* Valkey's differs in nothing else */
	CHECK_EQ(padded.len, write_model(&m, dump_format("valkey")).len + padding);
	if (CHECK(dump_open(&r, padded.data, padded.len, dump_realloc)))
		check_entries(&m, &r);
	free(m.fields[0]);
	free(value);
	dump_free_all();
}

int
main(void)
{
	unit_begin("dump");
	test_primitives();
	for (int i = 0; i < unit_scale(120); i++)
		test_round_trip(dump_format(versions[i % NVERSIONS]));
	test_padding(16377, 0);
	test_padding(16378, 1);
	test_padding(16379, 0);
	test_padding(2097146, 1);
	return unit_end();
}
