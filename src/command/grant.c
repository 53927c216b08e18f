/*
 * grant.c
 *	  xgrant, xrevoke, xowner: changing a stream's rights.
 *
 * One transaction at a time changes them.  Another waits for its end and looks
 * again.  So the committed rights stay as they are from the call on, and
 * pre-commit can make the new ones from them (xact/permission.c).
 */
#include "postgres.h"

#include "miscadmin.h"
#include "utils/snapmgr.h"

#include "command/command.h"
#include "command/lock.h"

/* A stream that is being created gets its default grants only at commit. */
static bool
changes_nothing(const Target *t, GrantKind kind, Oid role, uint32 mask)
{
	if (t->provisional)
		return false;
	if (kind == GRANT_OWNER)
		return t->rights->owner == role;
	return (strm_rights_of(t->rights, role) & mask) == (kind == GRANT_GIVE ? mask : 0);
}

void
strm_regrant(Db *db, const char *name, uint32 len, GrantKind kind, Oid role, uint32 mask)
{
	Target		t;

	for (;;)
	{
		TransactionId xid;
		bool		same;
		Pend	   *p;

		if (!strm_open_write(db, name, len, PRIV_OWNER, &t))
			strm_raise_missing(name, len);
		if (changes_nothing(&t, kind, role, mask))
			return;
		p = t.pend;
		(void) pend_prepare_grant(p);
		if (!strm_op_lock(&t, p, GetActiveSnapshot()))
			continue;
		xid = strm_part_other(p->ss, p->part, PART_GRANTING);
		/* is the caller still the owner? */
		same = p->checked_version == pg_atomic_read_u32(&p->ss->rights_version);
		if (TransactionIdIsValid(xid) || !same)
			pend_let_go(p);
		else
			STRM_PTR(Part, p->part)->granting = true;
		strm_unlock(p->ss);
		if (TransactionIdIsValid(xid))
			strm_wait_holder(xid);
		else if (same)
		{
			pend_add_grant(p, kind, role, mask);
			return;
		}
		CHECK_FOR_INTERRUPTS();
	}
}
