/*
 * compact.c
 *	  The transactional part of CALL stream.compact().
 */
#include "postgres.h"

#include "api/common.h"
#include "api/erase.h"
#include "command/deadline.h"
#include "command/reasons.h"
#include "load/background.h"

bool
api_erase_begin(KeyArg key, StreamRef *ref)
{
	Db		   *db = strm_use("stream.compact", true);
	GroupView  *groups;
	Target		t;
	int			ngroups;

	journal_require_restored(db);
	if (!strm_open_write(db, key.name, key.len, PRIV_DELETE, &t))
	{
		if (!t.expired || !strm_drop_expired(db, key.name, key.len))
			ereport(WARNING,
					(errmsg("stream \"%.*s\" does not exist", (int) key.len, key.name),
					 errdetail("Data left by dropped streams is still erased.")));
		return false;
	}
	ngroups = strm_groups_view(&t, &groups);
	for (int i = 0; i < ngroups; i++)
	{
		GroupTarget gt = {t, groups[i].name, groups[i].len};

		strm_group_erase_reasons(&gt);
	}
	*ref = (StreamRef) {t.ss, t.id};
	return true;
}
