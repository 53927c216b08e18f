/*
 * memoize.c
 *	  Keeping the planner from caching the rows of a group read.
 *
 * The planner puts Memoize above a lateral call even if the function is volatile, so outer rows
 * with equal arguments would get the same entries.  It does not for a relation with volatile
 * columns.  Other functions keep their cache.  If one hides a read from this search, the query is
 * refused when the cache repeats its rows (exec/flow.c).
 */
#include "postgres.h"

#include "access/transam.h"
#include "catalog/pg_proc.h"
#include "nodes/nodeFuncs.h"
#include "utils/builtins.h"
#include "utils/syscache.h"

#include "compat.h"
#include "scan/memoize.h"

static bool reads_group(Node *node, void *depth);

/* The source of our own functions is their C symbol. */
static bool
names_group_read(const char *source)
{
	return strstr(source, "xconsume") != NULL || strstr(source, "xreadgroup") != NULL ||
		strstr(source, "xtake") != NULL;
}

static bool
function_reads_group(Oid function, int depth)
{
	HeapTuple	tuple = SearchSysCache1(PROCOID, ObjectIdGetDatum(function));
	Datum		body;
	bool		isnull;
	bool		reads;

	if (!HeapTupleIsValid(tuple))
		return false;
	body = SysCacheGetAttr(PROCOID, tuple, Anum_pg_proc_prosqlbody, &isnull);
	if (isnull)
	{
		Datum		source = SysCacheGetAttr(PROCOID, tuple, Anum_pg_proc_prosrc, &isnull);

		reads = names_group_read(TextDatumGetCString(source));
	}
	else
		reads = depth == 0 && reads_group(stringToNode(TextDatumGetCString(body)), &(int) {1});
	ReleaseSysCache(tuple);
	return reads;
}

/* depth: the number of function bodies around the node, which may be recursive. */
static bool
reads_group(Node *node, void *depth)
{
	const FuncExpr *call = (const FuncExpr *) node;

	if (node != NULL && IsA(node, Query))
		return query_tree_walker((Query *) node, reads_group, depth, 0);
	if (node != NULL && IsA(node, FuncExpr) && call->funcretset &&
		call->funcid >= FirstUnpinnedObjectId && function_reads_group(call->funcid, *(int *) depth))
		return true;
	return expression_tree_walker(node, reads_group, depth);
}

void
avoid_memoize(RelOptInfo *rel, RangeTblEntry *rte)
{
	if (rel->lateral_relids != NULL && range_table_entry_walker(rte, reads_group, &(int) {0}, 0))
		rel->reltarget->has_volatile_expr = VOLATILITY_VOLATILE;
}
