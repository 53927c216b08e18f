/*
 * own_view.c
 *	  What the transaction had done to a stream when a read began.
 */
#include "postgres.h"

#include "view/view.h"
#include "xact/explicit.h"

void
own_view(const Target *t, OwnView *v)
{
	*v = (OwnView) {{0}};
	if (t->pend == NULL)
		return;
	(void) pend_last_id(t->pend, &v->top);
	v->trim_to = t->pend->trim_to;
	v->clock = pend_clock(false);
}

void
own_view_refuse(const Target *t, OwnView *v, uint64 since)
{
	if (since == 0 || t->pend == NULL ||
		!statement_removed_any(t->pend, (IdRange) {STREAMID_MIN, STREAMID_MAX}, since))
		return;
	if (statement_only_deleted(t->pend, since))
	{
		v->trim_to = statement_trims_from(t->pend, since, v->trim_to);
		v->clock = since - 1;
	}
	else
		v->refuses_since = since;
}

void
strm_raise_own_removal(const char *name, uint32 len)
{
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("cannot read entries that the same statement has removed from stream \"%.*s\"",
					(int) len, name),
			 errdetail("The removal has run first, so the read would miss them."),
			 errhint("Use two statements, or DELETE ... RETURNING on a foreign table.")));
}

bool
own_view_is_now(const Target *t, const OwnView *v)
{
	const Pend *p = t->ss != NULL ? pend_find(t->ss, t->id) : NULL;
	StreamId	top = STREAMID_MIN;

	if (p == NULL)
		return sid_is_zero(v->top) && sid_is_zero(v->trim_to);
	(void) pend_last_id(p, &top);
	return sid_cmp(top, v->top) == 0 && sid_cmp(p->trim_to, v->trim_to) == 0 &&
		(p->ndels == 0 || p->dels[p->ndels - 1].clock <= v->clock);
}
