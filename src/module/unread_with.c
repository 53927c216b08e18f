/*
 * unread_with.c
 *	  A warning for a write to a stream in a WITH query that nothing reads.
 *
 * The server runs every INSERT, UPDATE and DELETE in WITH, but drops a SELECT without a reference.
 * So a statement that was written for an outbox table commits its rows without their entries.
 */
#include "postgres.h"

#include "access/transam.h"
#include "catalog/namespace.h"
#include "catalog/pg_proc.h"
#include "nodes/nodeFuncs.h"
#include "utils/lsyscache.h"

#include "module/hooks.h"

/* These commands are PARALLEL UNSAFE because they wait or lock, and change nothing. */
static const char *const only_read[] = {"xcheck", "xread", "xread_bounded", "xread_many"};

/* A walk over one unread query. */
typedef struct Unread
{
	const List *queries;		/* its WITH list */
	int		   *readers;		/* for each of those, the references that may still run */
	Index		depth;			/* of the current subquery below the list's own query */
	const char *command;		/* the first that writes, or NULL */
} Unread;

/* The function's name if it is one of our commands that write, or else NULL. */
static const char *
writing_command(Oid function)
{
	const char *name;

	if (function < FirstNormalObjectId || func_parallel(function) != PROPARALLEL_UNSAFE ||
		get_func_namespace(function) != get_namespace_oid("stream", true))
		return NULL;
	name = get_func_name(function);
	if (name == NULL)			/* dropped meanwhile */
		return NULL;
	for (int i = 0; i < (int) lengthof(only_read); i++)
	{
		if (strcmp(name, only_read[i]) == 0)
			return NULL;
	}
	return name[0] == 'x' ? name : NULL;
}

static void
forget_reference(Unread *u, const RangeTblEntry *rte)
{
	if (rte->rtekind != RTE_CTE || rte->ctelevelsup != u->depth || rte->self_reference)
		return;
	for (int i = 0; i < list_length(u->queries); i++)
	{
		const CommonTableExpr *with = list_nth(u->queries, i);

		if (strcmp(with->ctename, rte->ctename) == 0)
			u->readers[i]--;
	}
}

static bool
walk_unread(Node *node, void *arg)
{
	Unread	   *u = arg;

	if (node == NULL)
		return false;
	if (IsA(node, Query))
	{
		u->depth++;
		(void) query_tree_walker((Query *) node, walk_unread, u, QTW_EXAMINE_RTES_BEFORE);
		u->depth--;
		return false;
	}
	if (IsA(node, RangeTblEntry))
	{
		forget_reference(u, (RangeTblEntry *) node);
		return false;
	}
	if (IsA(node, FuncExpr) && u->command == NULL)
		u->command = writing_command(((FuncExpr *) node)->funcid);
	return expression_tree_walker(node, walk_unread, u);
}

/*
 * A query that only unread ones read does not run either.  The parser puts each query after those
 * that it reads, so one pass from the end finds them all.
 */
void
warn_of_unread_with(const List *queries)
{
	int			n = list_length(queries);
	int		   *readers = palloc(n * sizeof(int));

	for (int i = 0; i < n; i++)
		readers[i] = list_nth_node(CommonTableExpr, queries, i)->cterefcount;
	for (int i = n - 1; i >= 0; i--)
	{
		const CommonTableExpr *with = list_nth(queries, i);
		Unread		u = {.queries = queries, .readers = readers};

		if (readers[i] > 0 || ((Query *) with->ctequery)->commandType != CMD_SELECT)
			continue;
		(void) walk_unread(with->ctequery, &u);
		if (u.command != NULL)
			ereport(WARNING,
					(errmsg("%s() is never called, because nothing reads the WITH query \"%s\"",
							u.command, with->ctename),
					 errhint("Call it in the main SELECT, "
							 "or in the RETURNING clause of a write.")));
	}
	pfree(readers);
}
