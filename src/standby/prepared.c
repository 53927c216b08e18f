/*
 * prepared.c
 *	  Committed prepared transactions on a standby.
 *
 * COMMIT PREPARED makes a transaction's table rows visible, and with them its payload in
 * stream.prepared.  A later commit, the finish, moves that to the journal.  For joins to be exact:
 *
 *	1. A pass applies the payloads that it sees in stream.prepared, and remembers them.
 *	2. When one has left the table, the journal row with the same bytes is not applied again.
 *	3. A pass can see both commits at once, while a reader's snapshot lies between them.  So the
 *	   entries of a journal row count as those of the transaction whose rows its writer deleted.
 *	   Pruning cannot have removed these rows, because that snapshot sees them.
 *
 * Step 2 cannot rely on the deleted rows, since no snapshot may be left that sees them.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "common/hashfn.h"

#include "journal/prepared_table.h"
#include "standby/pass.h"

/* An element of StandbyDb.applied, which is sorted by key. */
typedef struct Applied
{
	EngHandle	next;
	int64		key;
	uint64		serial;
	Size		bytes;			/* of the payload */
	uint64		hash;
	bool		finished;		/* the current pass does not see its rows */
} Applied;

/* An entry of Pass.deleted. */
typedef struct DeletedKey
{
	TransactionId finisher;
	pg_crc32c	crc;			/* of the first piece */
} DeletedKey;

typedef struct DeletedRow
{
	DeletedKey	key;
	TransactionId xmin;
} DeletedRow;

static Applied *
applied_at(EngHandle handle)
{
	return handle != 0 ? STRM_PTR(Applied, handle) : NULL;
}

/* The link to the first element whose key is not below this one. */
static EngHandle *
link_from(StandbyDb *standby, int64 key)
{
	EngHandle  *link = &standby->applied;

	while (*link != 0 && applied_at(*link)->key < key)
		link = &applied_at(*link)->next;
	return link;
}

static void
unlink_applied(EngHandle *link)
{
	EngHandle	handle = *link;

	*link = applied_at(handle)->next;
	arena_free(&StrmArena, handle);
}

static List *
append_key(List *keys, int64 key)
{
	int64	   *copy = palloc(sizeof(int64));

	*copy = key;
	return lappend(keys, copy);
}

/* --- reading the table --- */

void
prepared_note_deleted(Pass *pass, HeapTupleHeader row, pg_crc32c crc)
{
	DeletedKey	key = {HeapTupleHeaderGetRawXmax(row), crc};
	DeletedRow *deleted;
	HASHCTL		ctl = {
		.keysize = sizeof(DeletedKey), .entrysize = sizeof(DeletedRow), .hcxt = CurrentMemoryContext
	};

	if (pass->deleted == NULL)
		pass->deleted = hash_create("stream finished transactions", 16, &ctl,
									HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	deleted = hash_search(pass->deleted, &key, HASH_ENTER, NULL);
	deleted->xmin = HeapTupleHeaderGetXmin(row);
}

static void
note_committed(Pass *pass, PassTable table, HeapTuple tuple, void *arg)
{
	PreparedRow row;
	const Applied *applied;

	(void) prepared_first_piece(pass->table[table], tuple, &row);
	applied = applied_at(*link_from(pass->standby, row.key));
	if (applied == NULL || applied->key != row.key)
		pass->committed = append_key(pass->committed, row.key);
}

void
prepared_find(Pass *pass)
{
	Relation	table = pass->table[PASS_PREPARED];

	for (Applied *a = applied_at(pass->standby->applied); a != NULL; a = applied_at(a->next))
		a->finished = !prepared_table_has(table, a->key, pass->snapshot);
	blocks_read_changed(pass, PASS_PREPARED, note_committed, NULL);
}

void
prepared_read(Pass *pass, int64 key, RowRef *ref, ReadyRow *row)
{
	Loader	   *ld = &pass->ld;
	PreparedScan s;
	Size		bytes = 0;

	*ref = (RowRef) {.piece_set = key, .table = ROW_PREPARED};
	prepared_scan_begin(&s, pass->table[PASS_PREPARED], &key, pass->snapshot);
	while (prepared_scan_next(&s))
	{
		prepared_check_piece(&s, ref->piece++);
		load_reserve(ld, bytes + s.row.len);
		memcpy(ld->payload + bytes, s.row.data, s.row.len);
		bytes += s.row.len;
		ref->xid = HeapTupleHeaderGetXmin(s.tuple->t_data);
		ref->tid = s.tuple->t_self;
	}
	prepared_scan_end(&s);
	replay_parse(ld, ref, bytes, row);
}

TransactionId
prepared_origin(const Pass *pass, const ReadyRow *row)
{
	DeletedKey	key = {row->ref->xid, row->ref->crc};
	const DeletedRow *deleted;

	if (pass->deleted == NULL)
		return row->ref->xid;
	if (row->bytes > JOURNAL_PIECE)
		key.crc = journal_crc(pass->ld.payload, JOURNAL_PIECE);
	deleted = hash_search(pass->deleted, &key, HASH_FIND, NULL);
	return deleted != NULL ? deleted->xmin : row->ref->xid;
}

/* --- the applied transactions --- */

static uint64
payload_hash(const Pass *pass, const ReadyRow *row)
{
	const unsigned char *payload = (const unsigned char *) pass->ld.payload;
	uint64		hash = 0;

	for (Size at = 0; at < row->bytes; at += JOURNAL_PIECE)
		hash = hash_bytes_extended(payload + at, (int) Min(JOURNAL_PIECE, row->bytes - at), hash);
	return hash;
}

uint64
prepared_remember(Pass *pass, const ReadyRow *row)
{
	StandbyDb  *standby = pass->standby;
	EngHandle  *link = link_from(standby, row->ref->piece_set);
	EngHandle	handle = arena_alloc(&StrmArena, sizeof(Applied), ARENA_SHRINK);

	if (handle == 0)
		strm_raise_full();
	*applied_at(handle) = (Applied) {
		.next = *link, .key = row->ref->piece_set, .serial = ++standby->last_applied,
		.bytes = row->bytes, .hash = payload_hash(pass, row)
	};
	*link = handle;
	return standby->last_applied;
}

/* Two transactions with the same bytes have the same effect, so either can stand for the other. */
bool
prepared_match(Pass *pass, const ReadyRow *row)
{
	uint64		hash = 0;

	for (EngHandle *link = &pass->standby->applied; *link != 0; link = &applied_at(*link)->next)
	{
		const Applied *applied = applied_at(*link);

		if (!applied->finished || applied->bytes != row->bytes)
			continue;
		if (hash == 0)
			hash = payload_hash(pass, row);
		if (applied->hash == hash)
		{
			unlink_applied(link);
			return true;
		}
	}
	return false;
}

/* A finished transaction has no journal row if it has no change sets, or a state contains them. */
void
prepared_forget(StandbyDb *standby, bool all)
{
	for (EngHandle *link = &standby->applied; *link != 0;)
	{
		if (all || applied_at(*link)->finished)
			unlink_applied(link);
		else
			link = &applied_at(*link)->next;
	}
}

bool
prepared_applied_to(const StandbyDb *standby, const Replica *replica)
{
	for (Applied *a = applied_at(standby->applied); a != NULL; a = applied_at(a->next))
	{
		if (a->serial <= replica->prepared)
			return true;
	}
	return false;
}

List *
prepared_applied(const StandbyDb *standby)
{
	List	   *keys = NIL;

	for (Applied *a = applied_at(standby->applied); a != NULL; a = applied_at(a->next))
		keys = append_key(keys, a->key);
	return keys;
}
