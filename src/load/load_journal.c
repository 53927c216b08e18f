/*
 * load_journal.c
 *	  Reading the journal: its rows, and carrying them out.
 *
 * The tables are scanned once for numbers and places of rows, which are sorted.
 * Then the payloads are carried out in the order of their numbers, by the
 * function that merges live change sets.  What is in a stream's state already is
 * passed over, and so are the sets of streams that are gone.
 */
#include "postgres.h"

#include "access/table.h"
#include "miscadmin.h"
#include "utils/snapmgr.h"

#include "load/replay.h"

static void
apply_set(const ReadyRow *row, ReadySet *ready)
{
	SharedStream *ss = ready->ss;
	SetContents contents;
	EngStatus	st;
	bool		applied;

	LWLockAcquire(&ss->lock, LW_SHARED);
	applied = ss->stream.applied >= (uint64) row->ref->num;
	LWLockRelease(&ss->lock);
	if (applied || !replay_prepare(row, ready, &contents))
		return;
	LWLockAcquire(&ss->lock, LW_EXCLUSIVE);
	st = strm_apply_set(ss, &contents);
	if (st == ENG_OK)
		ss->last_reserved = ss->stream.last_id;
	LWLockRelease(&ss->lock);
	if (st == ENG_NOMEM)
		strm_raise_full();
	if (st != ENG_OK)
		replay_misfit(row, ss);
}

static void
carry_out(JournalRows *j, const RowRef *ref)
{
	Loader	   *ld = j->ld;
	ReadyRow	row;

	replay_read(j, ref, &row);
	for (ReadySet *ready = row.sets; ready < row.sets + row.nsets; ready++)
	{
		KnownStream *known = hash_search(ld->known, &ready->set.stream_id, HASH_FIND, NULL);

		if (known == NULL)
			continue;
		ready->ss = known->ss;
		apply_set(&row, ready);
	}
	pg_atomic_write_u64(&ld->db->next_stream_id, (uint64) ld->max_stream_id + 1);
	ld->db->read_number = (uint64) ref->num;
	ld->read_bytes += row.bytes;
}

/* --- the whole --- */

/* Each table that the state names must have its generation marker. */
static bool
is_complete(const JournalRows *j)
{
	for (int i = 0; i < 2; i++)
		if (j->ld->whole.generation[i] != 0 && !j->marked[i])
			return false;
	return true;
}

/* Once a database has been written to, its streams have gone on from what the restore brought. */
static void
refuse_incomplete_restore(const JournalRows *j)
{
	if (!is_complete(j) && !strm_repair && !journal_in_use())
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("the restored streams lack their journal"),
				 errdetail("It has all changes since the last stream checkpoint."),
				 errhint("Finish the restore, including the data of table stream.journal_dump. To "
						 "give those changes up, set stream.repair = on and change any stream.")));
}

void
load_journal(Loader *ld)
{
	JournalRows j = {.ld = ld};

	for (int i = 0; i < 2; i++)
		if (journal_needed(&ld->whole, i))
			j.table[i] = strm_table_open(TABLE_JOURNAL(i), AccessShareLock);
	ld->max_number = ld->whole.covered;
	j.after = Max(ld->whole.covered, ld->db->read_number);
	for (int i = 0; i < 2; i++)
		if (j.table[i] != NULL)
			replay_add_table(&j, i, SnapshotSelf);
	refuse_incomplete_restore(&j);
	replay_sort(&j);
	for (Size i = 0; i < j.numbered.n; i++)
	{
		CHECK_FOR_INTERRUPTS();
		carry_out(&j, &j.numbered.row[i]);
	}
	for (int i = 0; i < 2; i++)
		if (j.table[i] != NULL)
			table_close(j.table[i], AccessShareLock);
}
