/*
 * fuzz_dump.c
 *	  The reader of payloads on any bytes.  What it accepts must be valid, and must stay the same
 *	  when it is written and read again.
 *
 * Input: a byte that chooses a format, then the body of a payload or, if the byte is odd, pairs of
 * position and value that change a valid one.  The footer is added here, with a zero checksum.
 */
#include "dump_memory.h"
#include "listpack.h"
#include "wire/dump.h"

extern int	LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define MUST(cond) \
	do { if (!(cond)) abort(); } while (0)

static const char *const versions[] = {"6.2", "7.0", "7.2", "8.6", "8.8"};

static DumpBuffer
valid_payload(const DumpFormat *format)
{
	DumpRecord	records[] = {{{1, 1}, 5, 1, 0}, {{2, 2}, 0, 2, DUMP_RELEASED}, {{9, 0}, 5, 1, 1}};
	DumpConsumer consumers[] = {{{"a", 1}, 5, 5}, {{"b", 1}, 5, 0}};
	DumpGroup	group = {{"g", 1}, {3, 3}, 3, records, 3, consumers, 2};
	DumpPair	pair = {{"p", 1}, {"i", 1}, {1, 1}};
	DumpInfo	info = {{9, 0}, {9, 0}, 4, &group, 1, 100, 100, &pair, 1, 1, 0};
	DumpWriter	w;

	dump_begin(&w, format, 0, dump_realloc);
	for (uint64_t i = 1; i <= 3; i++)
	{
		uint8_t		fields[32];

		lp_init(fields);
		lp_append(fields, i < 3 ? "x" : "y", 1);
		lp_append(fields, "10000", 2 * i - 1);
		dump_add(&w, (StreamId) {i, i}, fields);
	}
	dump_finish(&w, &info);
	return w.out;
}

/* The payload in the given format; data NULL: it is invalid. */
static DumpBuffer
rewrite(DumpBuffer payload, const DumpFormat *format)
{
	DumpReader	r;
	DumpWriter	w;
	StreamId	id;
	const uint8_t *fields;

	if (!dump_open(&r, payload.data, payload.len, dump_realloc))
		return (DumpBuffer) {0};
	dump_begin(&w, format, 0, dump_realloc);
	while (dump_next(&r, &id, &fields))
	{
		uint32_t	n;

		if (fields == NULL)
			continue;
		MUST(lp_validate(fields, lp_bytes(fields), true, &n) && n > 0 && n % 2 == 0);
		dump_add(&w, id, fields);
	}
	if (r.error != NULL)
		return (DumpBuffer) {0};
	dump_finish(&w, &r.info);
	return w.out;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const DumpFormat *format;
	DumpBuffer	payload = {0};
	DumpBuffer	once;

	if (size == 0)
		return 0;
	format = dump_format(versions[data[0] / 2 % 5]);
	if (data[0] % 2 == 1)
	{
		payload = valid_payload(format);
		for (size_t i = 1; i + 1 < size; i += 2)
			payload.data[data[i] % payload.len] = data[i + 1];
	}
	else
	{
		memcpy(dump_reserve(&payload, size - 1 + DUMP_FOOTER_BYTES, dump_realloc), data + 1,
			   size - 1);
		payload.len = payload.cap;
	}
	memset(payload.data + payload.len - DUMP_FOOTER_BYTES, 0, DUMP_FOOTER_BYTES);
	once = rewrite(payload, format);
	if (once.data != NULL)
	{
		DumpBuffer	twice = rewrite(once, format);

		MUST(twice.data != NULL && twice.len == once.len);
		MUST(memcmp(twice.data, once.data, once.len) == 0);
	}
	dump_free_all();
	return 0;
}
