/*
 * unread_with.c
 *	  Refusing a write to a stream in a WITH query that nothing reads.
 *
 * The server runs every INSERT, UPDATE and DELETE in WITH, but drops a SELECT without a reference.
 * So a statement that was written for an outbox table would commit its rows without their entries.
 */
#include "postgres.h"

#include "access/transam.h"
#include "catalog/namespace.h"
#include "catalog/pg_proc.h"
#include "nodes/nodeFuncs.h"
#include "nodes/pathnodes.h"
#include "utils/lsyscache.h"

#include "compat.h"
#include "module/hooks.h"

/* These commands are PARALLEL UNSAFE because they wait or lock, and change nothing. */
static const char *const only_read[] = {"xcheck", "xread", "xread_bounded", "xread_many"};

/* A walk that finds the references to the queries of one WITH list. */
typedef struct Walk
{
	const List *queries;
	Bitmapset  *read;			/* indexes into that list */
	Index		depth;			/* of the current subquery below the list's own query */
	const char *command;		/* the first that writes, or NULL */
} Walk;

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
note_reference(Walk *w, const RangeTblEntry *rte)
{
	if (rte->rtekind != RTE_CTE || rte->ctelevelsup != w->depth || rte->self_reference)
		return;
	for (int i = 0; i < list_length(w->queries); i++)
		if (strcmp(list_nth_node(CommonTableExpr, w->queries, i)->ctename, rte->ctename) == 0)
			w->read = bms_add_member(w->read, i);
}

static bool
walk(Node *node, void *arg)
{
	Walk	   *w = arg;

	if (node == NULL)
		return false;
	if (IsA(node, Query))
	{
		w->depth++;
		(void) query_tree_walker((Query *) node, walk, w, QTW_EXAMINE_RTES_BEFORE);
		w->depth--;
		return false;
	}
	if (IsA(node, RangeTblEntry))
	{
		note_reference(w, (RangeTblEntry *) node);
		return false;
	}
	if (IsA(node, FuncExpr) && w->command == NULL)
		w->command = writing_command(((FuncExpr *) node)->funcid);
	return expression_tree_walker(node, walk, w);
}

/* Does this subplan belong to the root's main query, rather than to one of its WITH queries? */
static bool
is_in_main_query(const PlannerInfo *root, const PlannerInfo *sub)
{
	while (sub != NULL && sub->parent_root != root)
		sub = sub->parent_root;
	for (int i = 0; i < list_length(root->cte_plan_ids); i++)
	{
		int			plan = list_nth_int(root->cte_plan_ids, i);

		if (plan > 0 && list_nth(root->glob->subroots, plan - 1) == sub)
			return false;
	}
	return sub != NULL;
}

/* The WITH queries that the main query names.  The planner has moved its sublinks to subplans. */
static Bitmapset *
read_by_main_query(const PlannerInfo *root)
{
	Walk		w = {root->parse->cteList};

	(void) range_table_walker(root->parse->rtable, walk, &w, QTW_EXAMINE_RTES_BEFORE);
	for (int i = 0; i < list_length(root->glob->subroots); i++)
	{
		const PlannerInfo *sub = list_nth(root->glob->subroots, i);

		if (is_in_main_query(root, sub))
		{
			w.depth = sub->query_level - root->query_level - 1;
			(void) walk((Node *) sub->parse, &w);
		}
	}
	return w.read;
}

static bool
is_unreferenced(const CommonTableExpr *with)
{
	return with->cterefcount == 0 && ((Query *) with->ctequery)->commandType == CMD_SELECT;
}

/*
 * A query that only unread ones read does not run either.  The parser puts each query after those
 * that it reads, so one pass from the end finds them all.  Counting references would not do, since
 * the parser and the planner copy some of them.
 */
void
refuse_unread_with(const PlannerInfo *root)
{
	const List *queries = root->parse->cteList;
	Walk		running = {queries};
	Walk		unread = {queries};
	bool		any = false;

	for (int i = 0; i < list_length(queries); i++)
		any |= is_unreferenced(list_nth(queries, i));
	if (!any)
		return;
	running.read = read_by_main_query(root);
	for (int i = list_length(queries) - 1; i >= 0; i--)
	{
		const CommonTableExpr *with = list_nth(queries, i);
		bool		skipped = is_unreferenced(with) ||
			(((Query *) with->ctequery)->commandType == CMD_SELECT &&
			 bms_is_member(i, unread.read) && !bms_is_member(i, running.read));

		/* The planner has copied an inlined query into each of its readers. */
		if (list_nth_int(root->cte_plan_ids, i) < 0 && !is_unreferenced(with))
			continue;
		(void) walk(with->ctequery, skipped ? &unread : &running);
		if (unread.command != NULL)
			ereport(ERROR,
					(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
					 errmsg("%s() would never be called, "
							"because nothing reads the WITH query \"%s\"",
							unread.command, with->ctename),
					 errhint("Call it in the main SELECT, "
							 "or in the RETURNING clause of a write.")));
	}
}
