/*
 * letter.c
 *	  Recognize the dead letters of a consumer group.
 *
 * A dead letter is the original fields followed by a trailer, which starts at the last
 * dead-stream field.  In 0.1.0 the trailer was exactly five fields without a prefix.
 */
#include "postgres.h"

#include "api/letter.h"
#include "types/idtext.h"

/* Pointers to listpack elements; NULL where the field is absent. */
typedef struct Trailer
{
	const uint8 *start;			/* name of the field that holds the stream */
	const uint8 *group;			/* values */
	const uint8 *id;
	const uint8 *origin;
	const uint8 *deliveries;
	const uint8 *consumer;
	const uint8 *reason;
} Trailer;

/* FNV-1a.  The result is stored, so it must not depend on the platform. */
uint64
letter_name_hash(const char *name, size_t len)
{
	uint64		hash = UINT64CONST(0xcbf29ce484222325);

	for (size_t i = 0; i < len; i++)
		hash = (hash ^ (uint8) name[i]) * UINT64CONST(0x100000001b3);
	return hash;
}

static bool
is_text(const uint8 *p, const char *s)
{
	return lp_equal(p, s, strlen(s));
}

static const uint8 *
next_field(const uint8 *p)
{
	return lp_next(lp_next(p));
}

static bool
starts_legacy_trailer(const uint8 *p)
{
	static const char *const names[] = {"stream", "group", "id", "deliveries", "consumer"};

	for (size_t i = 0; i < lengthof(names); i++, p = next_field(p))
		if (lp_at_end(p) || !is_text(p, names[i]))
			return false;
	return lp_at_end(p);
}

static bool
find_trailer(const uint8 *lp, Trailer *t)
{
	*t = (Trailer) {0};
	for (const uint8 *p = lp_first(lp); !lp_at_end(p); p = next_field(p))
	{
		if (starts_legacy_trailer(p))
		{
			*t = (Trailer) {.start = p, .group = lp_next(next_field(p))};
			t->id = next_field(t->group);
			t->deliveries = next_field(t->id);
			t->consumer = next_field(t->deliveries);
		}
		else if (is_text(p, "dead-stream"))
			*t = (Trailer) {.start = p};
		else if (is_text(p, "dead-group"))
			t->group = lp_next(p);
		else if (is_text(p, "dead-id"))
			t->id = lp_next(p);
		else if (is_text(p, "dead-origin"))
			t->origin = lp_next(p);
		else if (is_text(p, "dead-deliveries"))
			t->deliveries = lp_next(p);
		else if (is_text(p, "dead-consumer"))
			t->consumer = lp_next(p);
		else if (is_text(p, "dead-reason"))
			t->reason = lp_next(p);
	}
	return t->start != NULL && t->start != lp_first(lp) && t->group != NULL && t->id != NULL;
}

/* Did the letter come from this stream, under whatever name?  See GroupOrigin. */
static bool
is_from(const Target *stream, const GroupOrigin *origin, const Trailer *t, StreamId letter_id)
{
	char		token[IDTEXT_OUT_MAX];
	LpValue		name;

	if (origin->token != 0)
	{
		(void) idtext_print_u64(origin->token, token);
		if (t->origin != NULL && is_text(t->origin, token))
			return true;
		lp_get(lp_next(t->start), &name);
		if (sid_cmp(letter_id, origin->last_letter) <= 0)
			return letter_name_hash(name.str, name.len) == origin->name_hash;
		if (t->origin != NULL)
			return false;
	}
	return lp_equal(lp_next(t->start), stream->name, stream->len);
}

static bool
parse_id(const Trailer *t, StreamId *id)
{
	LpValue		value;
	bool		has_seq;

	lp_get(t->id, &value);
	return idtext_parse(value.str, value.len, id, &has_seq) && has_seq;
}

static uint64
hash_element(const uint8 *p)
{
	LpValue		value;

	lp_get(p, &value);
	return letter_name_hash(value.str, value.len);
}

bool
letter_job(const NodeEntry *e, LetterSender *sender, StreamId *id)
{
	StreamFields *all = entry_fields(e);
	Trailer		t;
	bool		is_letter = find_trailer(streamfields_lp(all), &t) && parse_id(&t, id);

	if (is_letter)
		*sender = (LetterSender) {hash_element(lp_next(t.start)), hash_element(t.group)};
	pfree(all);
	return is_letter;
}

bool
letter_sender(const NodeEntry *e, LetterSender *sender)
{
	StreamId	id;

	return letter_job(e, sender, &id);
}

bool
letter_parse(const GroupTarget *gt, const GroupOrigin *origin, const NodeEntry *e, Letter *l)
{
	StreamFields *all = entry_fields(e);
	Trailer		t;
	LpValue		value;
	bool		ours = find_trailer(streamfields_lp(all), &t) &&
		lp_equal(t.group, gt->name, gt->len) && is_from(&gt->t, origin, &t, e->id) &&
		parse_id(&t, &l->id);

	if (ours)
	{
		FieldsBuilder b;

		fields_begin(&b);
		for (const uint8 *p = lp_first(streamfields_lp(all)); p != t.start; p = lp_next(p))
		{
			lp_get(p, &value);
			fields_add(&b, value.str, value.len);
		}
		l->letter_id = e->id;
		l->fields = fields_end(&b);
	}
	pfree(all);
	return ours;
}

bool
letter_has_original(const Letter *l, const NodeEntry *e)
{
	const uint8 *want = streamfields_lp(l->fields);
	StreamFields *fields = entry_fields(e);
	const uint8 *have = streamfields_lp(fields);
	bool		same = lp_bytes(have) == lp_bytes(want) && memcmp(have, want, lp_bytes(want)) == 0;

	pfree(fields);
	return same;
}

static KeyArg
value_text(const uint8 *p)
{
	text	   *value;

	if (p == NULL || is_text(p, ""))
		return (KeyArg) {0};
	value = streamfields_show(p, false);
	return (KeyArg) {VARDATA_ANY(value), VARSIZE_ANY_EXHDR(value)};
}

LetterHistory
letter_history(const NodeEntry *e)
{
	StreamFields *all = entry_fields(e);
	LpValue		deliveries = {0};
	LetterHistory history;
	Trailer		t;

	(void) find_trailer(streamfields_lp(all), &t);
	if (t.deliveries != NULL)
		lp_get(t.deliveries, &deliveries);
	history.deliveries = deliveries.is_int ? deliveries.num : 0;
	history.consumer = value_text(t.consumer);
	history.reason = value_text(t.reason);
	pfree(all);
	return history;
}
