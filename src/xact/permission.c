/*
 * permission.c
 *	  What a role may do with a stream, and how this transaction changes that.
 *
 * A stream has an owner and grants.  The owner may do everything, and so may
 * the members of an owning role and superusers.  A grant names a role, or
 * PUBLIC, and some of SELECT, INSERT, UPDATE, DELETE.  pg_read_all_data and
 * pg_write_all_data count as they do for tables.
 *
 * A change of the rights is on the stream's list as other operations are.  Its
 * transaction sees it at once, a savepoint rollback cuts it, the commit merges
 * it.  It is not in the journal: rows of stream.catalog and stream.privilege
 * are its durable form, written at pre-commit.
 *
 * A role that was dropped has no rights.  Its grants have no effect, and a
 * stream that it owned is the superusers' until one of them gives it to
 * another role.
 */
#include "postgres.h"

#include "catalog/pg_authid.h"
#include "utils/acl.h"
#include "utils/memutils.h"

#include "journal/journal.h"
#include "xact/pend.h"
#include "xact/permission.h"

/* --- asking --- */

bool
strm_allowed(Oid role, const Rights *r, uint32 need)
{
	bool		any = need == PRIV_ANY;
	uint32		have = 0;

	if (has_privs_of_role(role, r->owner))
		return true;
	if (need & PRIV_OWNER)
		return false;
	if (any)
		need = PRIV_ALL;
	for (uint32 i = 0; i < r->n; i++)
	{
		const StreamGrant *g = &r->grant[i];

		if ((g->mask & need & ~have) != 0 && (!OidIsValid(g->role) || has_privs_of_role(role, g->role)))
			have |= g->mask;
	}
	if (any && have != 0)
		return true;
	if ((need & ~have & PRIV_SELECT) && has_privs_of_role(role, ROLE_PG_READ_ALL_DATA))
		have |= PRIV_SELECT;
	if ((need & ~have & PRIV_WRITES) && has_privs_of_role(role, ROLE_PG_WRITE_ALL_DATA))
	{
		/* UPDATE delivers entries.  On a table, RETURNING needs SELECT too. */
		have |= PRIV_WRITES & ~PRIV_UPDATE;
		if ((need & ~have & PRIV_UPDATE) && strm_allowed(role, r, PRIV_SELECT))
			have |= PRIV_UPDATE;
	}
	return any ? have != 0 : (need & ~have) == 0;
}

int
errhint_privileges(uint32 need)
{
	if (need & PRIV_OWNER)
		return errhint("Only the stream's owner may do this; stream.xgrant() cannot allow it.");
	return errhint("The stream's owner can grant %s with stream.xgrant().",
				   (need & PRIV_ALL) != 0 ? strm_privileges_text(need) : "privileges");
}

void
pend_rights(const Pend *p, Rights *r)
{
	for (int i = 0; i < p->ngrants; i++)
	{
		const GrantChange *c = &p->grants[i];

		switch (c->kind)
		{
			case GRANT_GIVE:
				strm_rights_give(r, c->role, c->mask);
				break;
			case GRANT_TAKE:
				strm_rights_take(r, c->role, c->mask);
				break;
			case GRANT_OWNER:
				r->owner = c->role;
				break;
		}
	}
}

/* --- at pre-commit --- */

/* Keep the rights with the Pend until the set is built. */
static void
keep(Pend *p, const Rights *r)
{
	Rights	   *kept = MemoryContextAlloc(TopTransactionContext, sizeof(Rights));

	*kept = *r;
	kept->grant = MemoryContextAllocHuge(TopTransactionContext, Max(1, r->n) * sizeof(StreamGrant));
	if (r->n > 0)
		memcpy(kept->grant, r->grant, r->n * sizeof(StreamGrant));
	p->rights = kept;
}

void
strm_settle_rights(Pend *p)
{
	static Rights r;
	SharedStream *ss = p->ss;
	Oid			owner = InvalidOid;

	if (p->create)
	{
		r.owner = p->made_by;
		r.n = 0;
		strm_defaults_read(p->made_by, &r);
		pend_rights(p, &r);
		strm_catalog_insert(ss->stored_id, p->new_name != NULL ? p->new_name : STRM_PTR(char, ss->name),
							p->new_name != NULL ? p->new_len : ss->name_len, r.owner,
							ss->stream.node_max_bytes, ss->stream.node_max_entries);
		if (r.n > 0)
			strm_privilege_write(ss->stored_id, &r);
		keep(p, &r);
		return;
	}
	if (OidIsValid(p->made_by) || p->ngrants > 0)
		strm_rights_read(ss, &r);
	if (OidIsValid(p->made_by) && !strm_allowed(p->made_by, &r, pend_needs(p)))
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("permission denied for stream \"%.*s\"",
						(int) ss->name_len, STRM_PTR(char, ss->name)),
				 errdetail("Another role created the stream meanwhile."),
				 errhint_privileges(pend_needs(p))));
	if (p->ngrants > 0)
	{
		Oid			before = r.owner;

		pend_rights(p, &r);
		if (r.owner != before)
			owner = r.owner;
		strm_privilege_write(ss->stored_id, &r);
		keep(p, &r);
	}
	if (OidIsValid(owner) || p->new_name != NULL)
		strm_catalog_change(ss->stored_id, p->new_name, p->new_len, owner);
}
