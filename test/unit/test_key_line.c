/*
 * test_key_line.c
 *	  The line of a key, against an array.
 */
#include "twin.h"
#include "unit.h"
#include "key_line.h"

#define MOST	400

typedef struct Model
{
	Twin		memory;
	KeyLine		line;
	int64_t		bytes;
	LineItem	items[MOST];
	uint32_t	n;
	StreamId	last;
} Model;

static bool
same_item(const LineItem *a, const LineItem *b)
{
	return sid_cmp(a->id, b->id) == 0 && sid_cmp(a->after, b->after) == 0 && a->tenant == b->tenant;
}

/* Mostly small steps, and now and then one that needs many bytes, or a block of its own. */
static LineItem
next_item(Model *m)
{
	LineItem	item = {m->last, m->last, unit_one_in(5) ? unit_rand() : 7};

	if (unit_one_in(2))
		item.id.seq += 1 + unit_below(200);
	else
		item.id = (StreamId) {m->last.ms + 1 + unit_below(300), unit_below(2) << 62};
	if (m->last.ms < UINT64_C(1) << 62 && unit_one_in(200))
		item.id.ms += UINT64_C(1) << 63;
	m->last = item.id;
	return item;
}

static void
append(Model *m)
{
	LineBudget	budget = {&m->bytes, unit_one_in(30) ? 0 : 10000, unit_one_in(30) ? 0 : 10000};
	LineItem	item = next_item(m);

	if (line_append(&m->memory.arena, &m->line, &item, &budget))
	{
		m->items[m->n++] = item;
		return;
	}
	CHECK(m->n > 0 && m->line.partial && sid_cmp(m->line.resume, item.after) >= 0);
	CHECK(sid_cmp(m->line.resume, item.id) < 0);
	line_resume(&m->line, item.id, true);
}

/* Read the whole line, and on the way remove some items and append others. */
static void
walk(Model *m)
{
	LineCursor	at = LINE_START;
	uint64_t	removes = 1 + unit_below(20);
	uint32_t	i = 0;
	LineItem	item;

	for (; line_peek(&m->memory.arena, &m->line, &at, &item); CHECK_EQ(m->line.nitems, m->n))
	{
		if (!CHECK(i < m->n && same_item(&item, &m->items[i])))
			return;
		if (unit_one_in(removes))
		{
			line_remove(&m->memory.arena, &m->line, &at, &m->bytes);
			memmove(&m->items[i], &m->items[i + 1], (--m->n - i) * sizeof(LineItem));
		}
		else
		{
			line_skip(&m->memory.arena, &m->line, &at);
			i++;
		}
		if (m->n < MOST && unit_one_in(3))
			append(m);
	}
	CHECK_EQ(i, m->n);
}

static void
cut(Model *m, uint32_t keep)
{
	line_cut(&m->memory.arena, &m->line, keep < m->n ? m->items[keep].id : STREAMID_MAX, &m->bytes);
	m->n = keep;
	CHECK_EQ(m->line.nitems, keep);
}

static void
test_random_history(Model *m)
{
	m->last = STREAMID_MIN;
	for (int step = 0; step < 50; step++)
	{
		for (uint64_t n = unit_below(40); n > 0 && m->n < MOST; n--)
			append(m);
		walk(m);
		if (unit_one_in(4))
			cut(m, (uint32_t) unit_below(m->n + 1));
		if (m->n > 100)
		{
			StreamId	middle = line_middle(&m->memory.arena, &m->line).id;

			CHECK(sid_cmp(middle, m->items[1].id) > 0);
			CHECK(sid_cmp(middle, m->items[m->n - 1].id) < 0);
		}
	}
	cut(m, 0);
	CHECK(m->bytes == 0 && !line_exists(&m->line));
}

/* Once its items are gone, a partial line knows where its next one can be. */
static void
test_dry_line(Model *m)
{
	LineBudget	none = {&m->bytes, 0, 0};
	LineCursor	at = LINE_START;

	CHECK(line_append(&m->memory.arena, &m->line, &(LineItem) {{1, 0}, {2, 0}, 0}, &none));
	CHECK(!line_append(&m->memory.arena, &m->line, &(LineItem) {{5, 0}, {6, 0}, 0}, &none));
	line_remove(&m->memory.arena, &m->line, &at, &m->bytes);
	CHECK(line_exists(&m->line) && sid_cmp(m->line.head.id, (StreamId) {5, 1}) == 0);
	line_resume(&m->line, (StreamId) {9, 0}, false);
	CHECK(line_exists(&m->line) && sid_cmp(m->line.head.id, (StreamId) {9, 1}) == 0);
	line_resume(&m->line, (StreamId) {9, 0}, true);
	CHECK(!line_exists(&m->line));
}

int
main(void)
{
	static Model m;

	unit_begin("key_line");
	twin_open(&m.memory, (size_t) 8 << 20);
	for (int i = 0; i < 100; i++)
		test_random_history(&m);
	test_dry_line(&m);
	twin_close(&m.memory);
	return unit_end();
}
