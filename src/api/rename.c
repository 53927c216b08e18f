/*
 * rename.c
 *	  Rename a stream and keep its dead letters connected.
 *
 * A group names its dead-letter stream, and a dead letter names its source.  Renaming
 * either one updates the policies of the groups involved, in the same transaction.
 */
#include "postgres.h"

#include "common/pg_prng.h"
#include "miscadmin.h"

#include "api/admin.h"
#include "api/letter.h"
#include "view/lost.h"
#include "view/overlay.h"

typedef struct Rename
{
	Db		   *db;
	KeyArg		from;
	KeyArg		to;
} Rename;

typedef void (*PolicyUpdate) (GroupPolicy *p, void *arg);

static bool
is_key(KeyArg key, const char *name, uint32 len)
{
	return key.len == len && len > 0 && memcmp(key.name, name, len) == 0;
}

static void
follow_dead_letter_stream(GroupPolicy *p, void *arg)
{
	const Rename *r = arg;

	if (!is_key(r->from, p->dead_letter, p->dead_letter_len))
		return;
	p->dead_letter = r->to.name;
	p->dead_letter_len = r->to.len;
}

/* We hold the source exclusively, so any later letter of it gets a higher id. */
static void
record_origin(GroupPolicy *p, void *arg)
{
	const Rename *r = arg;
	StreamId	last;
	Target		t;

	if (p->options.origin.token != 0 || p->dead_letter_len == 0 ||
		!strm_open_view(r->db, p->dead_letter, p->dead_letter_len, LOOK_AT_ONCE, &t) ||
		!strm_lock(t.ss, t.id, LW_SHARED))
		return;
	last = t.ss->stream.last_id;
	if (sid_cmp(t.ss->last_reserved, last) > 0)
		last = t.ss->last_reserved;
	strm_unlock(t.ss);
	p->options.origin.token = pg_prng_uint64_range(&pg_global_prng_state, 1, PG_INT64_MAX);
	p->options.origin.name_hash = letter_name_hash(r->from.name, r->from.len);
	p->options.origin.last_letter = last;
}

/* Update the groups of a stream that dead-letter to `only`, or anywhere if that is NULL. */
static void
update_groups(Rename *r, KeyArg key, const KeyArg *only, PolicyUpdate update)
{
	Target		t;
	GroupView  *views;
	int			n;

	if (!strm_open_view(r->db, key.name, key.len, LOOK_AT_ONCE, &t) || !groups_any(&t))
		return;
	n = strm_groups_view(&t, &views);
	for (int i = 0; i < n; i++)
	{
		const GroupView *v = &views[i];
		GroupTarget gt;

		if (v->dead_letter_len > 0 &&
			(only == NULL || is_key(*only, v->dead_letter, v->dead_letter_len)) &&
			strm_open_group(r->db, key.name, key.len, v->name, v->len, 0, true, &gt))
			(void) strm_group_set(&gt, update, r);
	}
	pfree(views);
}

/* Visit every stream under the name this transaction knows it by. */
static void
update_referring_groups(Rename *r)
{
	StreamRef  *refs;
	int64		next_id;
	int			n = strm_registry_all(r->db, &refs, &next_id);

	for (int i = 0; i < n; i++)
	{
		SharedStream *ss = refs[i].ss;
		const Pend *p = pend_find(ss, refs[i].id);
		const NameChange *renamed;
		char		name[STREAM_NAME_MAX];
		KeyArg		key = {name, 0};
		bool		has_groups;

		CHECK_FOR_INTERRUPTS();
		if (!strm_lock(ss, refs[i].id, LW_SHARED))
			continue;
		has_groups = ss->stream.groups.nkeys > 0 || (p != NULL && p->groups != NULL);
		key.len = ss->name_len;
		memcpy(name, STRM_PTR(char, ss->name), key.len);
		strm_unlock(ss);
		if (!has_groups)
			continue;
		renamed = names_of_stream(refs[i].id);
		if (renamed != NULL)
			key = (KeyArg) {renamed->name, renamed->len};
		update_groups(r, key, &r->from, follow_dead_letter_stream);
	}
	if (refs != NULL)
		pfree(refs);
}

void
api_rename(KeyArg from, KeyArg to)
{
	Rename		r = {.db = strm_use("xrename()", true), .from = from, .to = to};
	Target		t;
	Target		source;
	bool		checks = lost_open(r.db, from.name, from.len, &source);
	bool		differs;

	differs = names_cmp(r.from.name, r.from.len, r.to.name, r.to.len) != 0;

	/* Lock groups before their dead-letter stream, in the order that consumers do. */
	if (differs && strm_open_read(r.db, r.from.name, r.from.len, PRIV_OWNER, &t))
		update_referring_groups(&r);
	strm_rename(r.db, r.from.name, r.from.len, r.to.name, r.to.len);
	if (checks)
		lost_check_moved(&source);
	if (differs)
		update_groups(&r, r.to, NULL, record_origin);
}
