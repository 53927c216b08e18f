/*
 * skim.c
 *	  Reading the WAL ahead of the passes.
 *
 * A pass reads all WAL since the last one, most of which may belong to other tables.  So while
 * databases have readers, the launcher reads it as it is replayed, once for all of them, and notes
 * the changed blocks for their next passes.  That needs no connection to a database.
 */
#include "postgres.h"

#include "access/xlogrecovery.h"

#include "standby/pass.h"

#define SKIM_MIN	((uint64) 32 * 1024)	/* less is left to the pass */
#define SKIM_MAX	((uint64) 8 * 1024 * 1024)	/* at a time; the launcher has other work */

/* A database's position, copied so that passes can run while the WAL is read. */
typedef struct Skim
{
	StandbyDb  *standby;
	XLogRecPtr	lsn;
	uint64		passes;
	TableFile	file[NUM_WATCHED];
	Bitmapset  *changed[NUM_WATCHED];
} Skim;

/* NULL: the database is not far enough behind, or a pass is running. */
static Skim *
begin_skim(StandbyDb *standby, const WalRange *range)
{
	Skim	   *skim = palloc0(sizeof(Skim));
	bool		behind;

	if (!pass_try_lock(standby))
		return NULL;
	behind = standby->lsn != InvalidXLogRecPtr && standby->timeline == range->timeline &&
		standby->lsn + SKIM_MIN <= range->end;
	*skim = (Skim) {.standby = standby, .lsn = standby->lsn, .passes = standby->passes};
	for (int t = 0; t < NUM_WATCHED; t++)
		skim->file[t] = standby->tables[t].file;
	pass_unlock(standby);
	return behind ? skim : NULL;
}

static void
note_block(TableFile file, BlockNumber block, void *skims)
{
	for (int i = 0; i < list_length(skims); i++)
	{
		Skim	   *skim = list_nth(skims, i);

		for (int t = 0; t < NUM_WATCHED; t++)
			if (TableFileEquals(file, skim->file[t]))
				skim->changed[t] = bms_add_member(skim->changed[t], (int) block);
	}
}

static void
store_skim(Skim *skim, XLogRecPtr reached)
{
	StandbyDb  *standby = skim->standby;

	if (standby->passes != skim->passes || standby->lsn != skim->lsn)
		return;
	for (int t = 0; t < NUM_WATCHED; t++)
		blocks_set_unread(&standby->tables[t],
						  blocks_add_unread(skim->changed[t], &standby->tables[t]));
	standby->lsn = reached;
}

static void
end_skim(Skim *skim, XLogRecPtr reached)
{
	if (reached <= skim->lsn || !pass_try_lock(skim->standby))
		return;
	PG_TRY();
	{
		store_skim(skim, reached);
	}
	PG_FINALLY();
	{
		pass_unlock(skim->standby);
	}
	PG_END_TRY();
}

bool
skim_wal(List *standbys)
{
	WalRange	range;
	List	   *skims = NIL;
	XLogRecPtr	reached;

	range.begin = range.end = GetXLogReplayRecPtr(&range.timeline);
	for (int i = 0; i < list_length(standbys); i++)
	{
		Skim	   *skim = begin_skim(list_nth(standbys, i), &range);

		if (skim == NULL)
			continue;
		skims = lappend(skims, skim);
		range.begin = Min(range.begin, skim->lsn);
	}
	reached = wal_read(&range, SKIM_MAX, note_block, skims);
	if (reached == range.begin)
		return false;
	for (int i = 0; i < list_length(skims); i++)
		end_skim(list_nth(skims, i), reached);
	elog(DEBUG2, "stream launcher has read the WAL up to %X/%X", LSN_FORMAT_ARGS(reached));
	return true;
}
