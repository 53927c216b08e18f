/*
 * groups.c
 *	  Partial aggregation: the groups, and their transition states.
 *
 * The server's own transition functions do all arithmetic.  Groups are told apart by their bytes,
 * which is never coarser than the server's equality, and its Finalize Aggregate merges the rest.
 *
 * Groups form a tree with one level for each key.  Once they fill hash memory they stay, and new
 * ones go to an overflow table of the same size, which is emptied whenever it is full.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "catalog/pg_aggregate.h"
#include "catalog/pg_type.h"
#include "common/hashfn.h"
#include "executor/executor.h"
#include "miscadmin.h"
#include "port/pg_bitutils.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/syscache.h"

#include "column/groups.h"

typedef struct State
{
	Datum		value;
	bool		isnull;
	bool		unset;			/* a strict function takes its first argument as the state */
} State;

typedef struct KeyGroup
{
	struct KeyGroup *parent;
	NullableDatum key;
	const Memo *memo;			/* of the key */
	uint32		hash;
	uint16		code;			/* of the key, if a hint points here */
	bool		overflows;
	State		states[FLEXIBLE_ARRAY_MEMBER];	/* only on the last level */
} KeyGroup;

typedef struct GroupSlot
{
	KeyGroup   *group;
	uint32		hash;
	char		status;
} GroupSlot;

static inline bool
has_key(const KeyGroup *g, const KeyGroup *parent, NullableDatum key)
{
	return g->parent == parent && g->key.isnull == key.isnull &&
		(key.isnull || g->key.value == key.value ||
		 (!g->memo->byval && datum_image_eq(g->key.value, key.value, false, g->memo->typlen)));
}

#define SH_PREFIX		keyed
#define SH_ELEMENT_TYPE GroupSlot
#define SH_KEY_TYPE		KeyGroup *
#define SH_KEY			group
#define SH_HASH_KEY(t, g) ((g)->hash)
#define SH_EQUAL(t, a, b) has_key(a, (b)->parent, (b)->key)
#define SH_STORE_HASH
#define SH_GET_HASH(t, a) ((a)->hash)
#define SH_SCOPE		static inline
#define SH_DECLARE
#define SH_DEFINE
#include "lib/simplehash.h"

typedef struct Table
{
	ExprContext *memory;		/* the form in which transition functions ask for it */
	keyed_hash *hash;
	List	   *leaves;
	int			taken;
	bool		full;
} Table;

typedef struct Level
{
	Memo	   *key;
	KeyGroup   *last;			/* of the previous row, or NULL */
	KeyGroup  **hints;			/* by the code and the parent, in the current chunk */
	uint32		nhints;			/* a power of two */
} Level;

typedef struct Transition
{
	int			number;			/* Aggref.aggtransno */
	Memo	   *argument;		/* may be NULL */
	Memo	   *filter;			/* likewise */
	bool		counts;
	FmgrInfo	function;
	FmgrInfo	serialize;
	FunctionCallInfo call;
	State		initial;
	int16		typlen;
	bool		byval;
} Transition;

struct Groups
{
	Memos	   *memos;
	AggState   *agg;			/* only so that transition functions find their memory */
	int			nlevels;
	Level	   *levels;
	int			ntransitions;
	Transition *transitions;
	List	   *results;		/* for each aggregate, the index of its transition */
	KeyGroup   *root;
	Table		kept;
	Table		overflow;
	bool		finished;
	KeyGroup   *batch[GROUPS_BATCH];
	NullableDatum calculated[GROUPS_BATCH];
};

/* --- preparing --- */

static void
make_transition(Groups *g, Transition *t, const Aggref *agg)
{
	HeapTuple	tuple = SearchSysCache1(AGGFNOID, ObjectIdGetDatum(agg->aggfnoid));
	Form_pg_aggregate form;
	Datum		initial;
	Oid			input;
	Oid			ioparam;

	if (!HeapTupleIsValid(tuple))
		elog(ERROR, "cache lookup failed for aggregate %u", agg->aggfnoid);
	form = (Form_pg_aggregate) GETSTRUCT(tuple);
	initial = SysCacheGetAttr(AGGFNOID, tuple, Anum_pg_aggregate_agginitval, &t->initial.isnull);
	t->initial.unset = t->initial.isnull;
	if (!t->initial.isnull)
	{
		getTypeInputInfo(agg->aggtranstype, &input, &ioparam);
		t->initial.value = OidInputFunctionCall(input, TextDatumGetCString(initial), ioparam, -1);
	}
	fmgr_info(form->aggtransfn, &t->function);
	if (agg->aggtranstype == INTERNALOID)
		fmgr_info(form->aggserialfn, &t->serialize);
	ReleaseSysCache(tuple);
	get_typlenbyval(agg->aggtranstype, &t->typlen, &t->byval);
	t->counts = agg->aggfnoid == F_COUNT_ || agg->aggfnoid == F_COUNT_ANY;
	t->call = palloc0(SizeForFunctionCallInfo(2));
	InitFunctionCallInfoData(*t->call, &t->function, 1 + list_length(agg->args), agg->inputcollid,
							 (Node *) g->agg, NULL);
}

Groups *
groups_make(Memos *memos, int nkeys, List *aggregates, List *inputs)
{
	Groups	   *g = palloc0(sizeof(Groups));
	EState	   *estate = memos->scan->node->ps.state;
	int			input = 0;

	g->memos = memos;
	g->agg = makeNode(AggState);
	g->agg->tmpcontext = CreateExprContext(estate);
	g->kept.memory = CreateWorkExprContext(estate);
	g->overflow.memory = CreateWorkExprContext(estate);
	g->nlevels = nkeys;
	g->levels = palloc0(nkeys * sizeof(Level));
	for (; input < nkeys; input++)
		g->levels[input].key = memo_make(memos, list_nth(inputs, input));
	g->transitions = palloc0(list_length(aggregates) * sizeof(Transition));
	for (int i = 0; i < list_length(aggregates); i++)
	{
		const Aggref *agg = list_nth(aggregates, i);
		Transition	t = {agg->aggtransno};
		int			n = 0;

		t.argument = agg->args != NIL ? memo_make(memos, list_nth(inputs, input++)) : NULL;
		t.filter = agg->aggfilter != NULL ? memo_make(memos, list_nth(inputs, input++)) : NULL;

		/* The planner has found out which aggregates can share a state, as sum and avg do. */
		while (n < g->ntransitions && g->transitions[n].number != t.number)
			n++;
		if (n == g->ntransitions)
		{
			APPEND(g->transitions, g->ntransitions, list_length(aggregates)) = t;
			make_transition(g, &g->transitions[n], agg);
		}
		g->results = lappend_int(g->results, n);
	}
	return g;
}

/* --- finding groups --- */

static KeyGroup *
add_group(Groups *g, Table *table, const KeyGroup *like, bool is_leaf)
{
	MemoryContext memory = table->memory->ecxt_per_tuple_memory;
	MemoryContext before = MemoryContextSwitchTo(memory);
	int			nstates = is_leaf ? g->ntransitions : 0;
	KeyGroup   *group = palloc(sizeof(KeyGroup) + nstates * sizeof(State));

	*group = *like;
	group->overflows = table == &g->overflow;
	if (!like->key.isnull)
		group->key.value = datumCopy(like->key.value, like->memo->byval, like->memo->typlen);
	for (int i = 0; i < nstates; i++)
	{
		const Transition *t = &g->transitions[i];

		group->states[i] = t->initial;
		if (!t->initial.isnull && !t->byval)
			group->states[i].value = datumCopy(t->initial.value, false, t->typlen);
	}
	if (is_leaf)
		table->leaves = lappend(table->leaves, group);
	MemoryContextSwitchTo(before);
	table->full = MemoryContextMemAllocated(memory, true) > get_hash_memory_limit();
	return group;
}

static KeyGroup *
find_group(Groups *g, const Level *level, KeyGroup *parent, NullableDatum key)
{
	const Memo *m = level->key;
	uint32		hash = key.isnull ? 0 : m->byval ? (uint32) (key.value ^ key.value >> 32)
		: datum_image_hash(key.value, false, m->typlen);
	KeyGroup	like = {parent, key, m, murmurhash32(hash_combine(parent->hash, hash))};
	Table	   *table = g->kept.full ? &g->overflow : &g->kept;
	GroupSlot  *slot;
	bool		found;

	if (g->kept.full && (slot = keyed_lookup(g->kept.hash, &like)) != NULL)
		return slot->group;
	slot = keyed_insert(table->hash, &like, &found);
	if (!found)
		slot->group = add_group(g, table, &like, level == &g->levels[g->nlevels - 1]);
	return slot->group;
}

void
groups_begin_span(Groups *g, int entries)
{
	for (int k = 0; k < g->nlevels; k++)
	{
		Level	   *level = &g->levels[k];

		/* The first level has one parent, so its codes cannot collide. */
		level->nhints = pg_nextpower2_32(Max(k == 0 ? Min(entries, (int) level->key->ncodes)
											 : entries, 1));
		level->hints = MemoryContextAllocZero(g->memos->context,
											  level->nhints * sizeof(KeyGroup *));
	}
}

/* Moves the batch down one level.  A hint saves evaluating and hashing the key. */
static void
divide_batch(Groups *g, Level *level, const uint16 *positions, int n)
{
	const uint16 *codes = level->key->codes;
	uint32		mask = level->nhints - 1;

	if (level->key->combining != NULL)
	{
		for (int i = 0; i < n; i++)
			g->batch[i] = find_group(g, level, g->batch[i], memo_value(level->key, positions[i]));
		return;
	}
	for (int i = 0; i < n; i++)
	{
		KeyGroup   *parent = g->batch[i];
		uint16		code = codes[positions[i]];
		KeyGroup  **hint = &level->hints[(parent->hash + code) & mask];
		KeyGroup   *group = *hint;

		if (group == NULL || group->parent != parent || group->code != code)
		{
			group = find_group(g, level, parent, memo_value(level->key, positions[i]));
			group->code = code;
			if (!group->overflows)
				*hint = group;
		}
		g->batch[i] = group;
	}
}

/* --- advancing states --- */

static pg_noinline Datum
keep_state(const Transition *t, ExprContext *memory, const State *old, NullableDatum new)
{
	MemoryContext before = MemoryContextSwitchTo(memory->ecxt_per_tuple_memory);
	Datum		value = new.isnull ? 0 : datumCopy(new.value, t->byval, t->typlen);

	if (!t->byval && !old->isnull)
		pfree(DatumGetPointer(old->value));
	MemoryContextSwitchTo(before);
	return value;
}

static inline ExprContext *
memory_of(const Groups *g, const KeyGroup *group)
{
	return group->overflows ? g->overflow.memory : g->kept.memory;
}

static pg_attribute_always_inline void
advance(Groups *g, KeyGroup *group, int number, NullableDatum argument)
{
	const Transition *t = &g->transitions[number];
	State	   *state = &group->states[number];
	FunctionCallInfo call = t->call;
	Datum		value;

	if (t->counts)
	{
		state->value += !argument.isnull;
		return;
	}
	if (t->function.fn_strict && unlikely(argument.isnull || state->isnull))
	{
		if (!argument.isnull && state->unset)
			*state = (State) {keep_state(t, memory_of(g, group), state, argument)};
		return;
	}
	g->agg->curaggcontext = memory_of(g, group);
	call->args[0].value = state->value;
	call->args[0].isnull = state->isnull;
	call->args[1].value = argument.value;
	call->args[1].isnull = argument.isnull;
	call->isnull = false;
	value = FunctionCallInvoke(call);
	if (!t->byval && value != state->value)
		value = keep_state(t, memory_of(g, group), state, (NullableDatum) {value, call->isnull});
	state->value = value;
	state->isnull = call->isnull;
	state->unset = false;
}

static inline bool
is_true(NullableDatum condition)
{
	return !condition.isnull && DatumGetBool(condition.value);
}

bool
groups_add_chunk(Groups *g, const uint16 *positions, int n)
{
	MemoryContext before = MemoryContextSwitchTo(g->agg->tmpcontext->ecxt_per_tuple_memory);
	NullableDatum none = {0};

	AssertRoom(0, n, GROUPS_BATCH);
	for (int i = 0; i < n; i++)
		g->batch[i] = g->root;
	for (int k = 0; k < g->nlevels; k++)
		divide_batch(g, &g->levels[k], positions, n);
	for (int k = 0; k < g->ntransitions; k++)
	{
		Memo	   *filter = g->transitions[k].filter;
		Memo	   *argument = g->transitions[k].argument;

		if (argument != NULL)
			memo_prefetch_all(argument, positions, n);
		if (argument != NULL && filter == NULL &&
			memo_calculate(argument, positions, n, g->calculated))
			for (int i = 0; i < n; i++)
				advance(g, g->batch[i], k, g->calculated[i]);
		else
			for (int i = 0; i < n; i++)
				if (filter == NULL || is_true(memo_value(filter, positions[i])))
					advance(g, g->batch[i], k,
							argument != NULL ? memo_value(argument, positions[i]) : none);
	}
	MemoryContextSwitchTo(before);
	ResetExprContext(g->agg->tmpcontext);
	return g->overflow.full;
}

static inline NullableDatum
row_value(const Memo *m, ExprContext *econtext)
{
	NullableDatum result = {0};

	if (m != NULL)
		result.value = ExecEvalExpr(m->expr, econtext, &result.isnull);
	return result;
}

/* The scan resets its per-tuple memory before each row. */
bool
groups_add_row(Groups *g, TupleTableSlot *keys)
{
	ScanState  *scan = g->memos->scan->node;
	ExprContext *econtext = scan->ps.ps_ExprContext;
	MemoryContext before = MemoryContextSwitchTo(econtext->ecxt_per_tuple_memory);
	KeyGroup   *group = g->root;

	for (int k = 0; k < g->nlevels; k++)
	{
		Level	   *level = &g->levels[k];
		NullableDatum key = {keys->tts_values[k], keys->tts_isnull[k]};

		if (level->key->vector != NULL || level->last == NULL || !has_key(level->last, group, key))
			level->last = find_group(g, level, group, key);
		group = level->last;
	}
	econtext->ecxt_scantuple = scan->ss_ScanTupleSlot;
	for (int k = 0; k < g->ntransitions; k++)
	{
		const Transition *t = &g->transitions[k];

		if (t->filter == NULL || is_true(row_value(t->filter, econtext)))
			advance(g, group, k, row_value(t->argument, econtext));
	}
	MemoryContextSwitchTo(before);
	return g->overflow.full;
}

/* --- beginning and ending --- */

static void
empty_table(Groups *g, Table *table)
{
	ReScanExprContext(table->memory);
	*table = (Table) {table->memory, keyed_create(table->memory->ecxt_per_tuple_memory, 64, NULL)};
	for (int k = 0; k < g->nlevels; k++)
		g->levels[k].last = NULL;
}

void
groups_start(Groups *g)
{
	empty_table(g, &g->kept);
	empty_table(g, &g->overflow);
	g->root = add_group(g, &g->kept, &(KeyGroup) {.key.isnull = true}, g->nlevels == 0);
	g->finished = false;
}

void
groups_finish(Groups *g)
{
	g->finished = true;
}

static NullableDatum
serialize(Groups *g, const KeyGroup *group, int number)
{
	Transition *t = &g->transitions[number];
	NullableDatum state = {group->states[number].value, group->states[number].isnull};

	LOCAL_FCINFO(call, 1);

	if (t->serialize.fn_addr == NULL || state.isnull)
		return state;
	g->agg->curaggcontext = memory_of(g, group);
	InitFunctionCallInfoData(*call, &t->serialize, 1, InvalidOid, (Node *) g->agg, NULL);
	call->args[0] = state;
	state.value = FunctionCallInvoke(call);
	return state;
}

bool
groups_take(Groups *g, TupleTableSlot *slot)
{
	Table	   *table = g->finished && g->kept.taken < list_length(g->kept.leaves) ? &g->kept
		: &g->overflow;
	const KeyGroup *group;

	if (!g->finished && !table->full)
		return false;
	if (table->taken == list_length(table->leaves))
	{
		empty_table(g, table);
		return false;
	}
	group = list_nth(table->leaves, table->taken++);
	for (int i = 0; i < list_length(g->results); i++)
	{
		NullableDatum state = serialize(g, group, list_nth_int(g->results, i));

		slot->tts_values[g->nlevels + i] = state.value;
		slot->tts_isnull[g->nlevels + i] = state.isnull;
	}
	for (int k = g->nlevels - 1; k >= 0; k--, group = group->parent)
	{
		slot->tts_values[k] = group->key.value;
		slot->tts_isnull[k] = group->key.isnull;
	}
	return true;
}
