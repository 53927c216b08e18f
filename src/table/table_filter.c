/*
 * table_filter.c
 *	  Foreign tables over streams: conditions that the planner must refuse or reorder.
 */
#include "postgres.h"

#include "access/sysattr.h"
#include "optimizer/optimizer.h"
#include "optimizer/prep.h"
#include "optimizer/restrictinfo.h"
#include "optimizer/tlist.h"
#include "parser/parsetree.h"
#include "utils/lsyscache.h"

#include "table/table.h"

/* --- ctid --- */

static bool
has_ctid(void *exprs, Index relid)
{
	Bitmapset  *used = NULL;

	pull_varattnos(exprs, relid, &used);
	return bms_is_member(SelfItemPointerAttributeNumber - FirstLowInvalidHeapAttributeNumber, used);
}

static bool
names_ctid(PlannerInfo *root, const RelOptInfo *rel)
{
	const PlanRowMark *mark = get_plan_rowmark(root->rowMarks, rel->relid);

	if (has_ctid(extract_actual_clauses(rel->baserestrictinfo, false), rel->relid))
		return true;
	if (!has_ctid(rel->reltarget->exprs, rel->relid))
		return false;
	/* To lock the rows of heap partitions, the planner itself asks every partition for ctid. */
	return mark == NULL || mark->prti == mark->rti || has_ctid(root->parse->jointree, mark->prti) ||
		has_ctid(root->parse->returningList, mark->prti) ||
		has_ctid(get_tlist_exprs(root->processed_tlist, false), mark->prti);
}

/* A 128-bit id does not fit into a ctid, so all entries would have the same one. */
void
table_refuse_ctid(PlannerInfo *root, const RelOptInfo *rel, Oid table)
{
	if (names_ctid(root, rel))
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("foreign table \"%s\" has no ctid", get_rel_name(table)),
				 errdetail("The entries of a stream are identified by their id."),
				 errhint("Use the id column. Through postgres_fdw, a DELETE needs a condition that "
						 "can be sent to the remote server, such as "
						 "at < (SELECT now() - interval '30 days').")));
}

/* --- order of conditions --- */

static bool
hides_rows(const PlannerInfo *root)
{
	if (root->qual_security_level > 0)
		return true;
	for (root = root->parent_root; root != NULL; root = root->parent_root)
		for (int i = 0; i < list_length(root->parse->rtable); i++)
			if (list_nth_node(RangeTblEntry, root->parse->rtable, i)->security_barrier)
				return true;
	return false;
}

/* The table's columns in order of appearance.  By name, since partitions number them anew. */
static List *
column_names(PlannerInfo *root, const RelOptInfo *rel, void *expr)
{
	List	   *vars = pull_var_clause(expr, PVC_RECURSE_PLACEHOLDERS);
	List	   *names = NIL;

	for (int i = 0; i < list_length(vars); i++)
	{
		const Var  *var = list_nth(vars, i);
		Oid			table = planner_rt_fetch(var->varno, root)->relid;

		if (OidIsValid(table) && var->varattno > 0 &&
			(var->varno == rel->relid || bms_is_member(var->varno, rel->top_parent_relids)))
			names = list_append_unique(names, makeString(get_attname(table, var->varattno, false)));
	}
	return names;
}

/*
 * The planner moves a user's leakproof conditions ahead of those of a policy or a security barrier
 * view.  But reading a column can fail here, and must not fail for a hidden row.  So sort by
 * security level, then by where WHERE first names the columns: a view's own conditions come first.
 */
List *
table_order_filter(PlannerInfo *root, const RelOptInfo *rel, List *clauses)
{
	List	   *sorted = NIL;
	List	   *ranks = NIL;
	List	   *order;

	if (!hides_rows(root))
		return clauses;
	order = column_names(root, rel, root->parse->jointree);
	for (int i = 0; i < list_length(clauses); i++)
	{
		RestrictInfo *clause = list_nth(clauses, i);
		List	   *names = column_names(root, rel, clause->clause);
		int			rank = list_length(order);
		int			at = i;

		while (rank > 0 && !list_member(names, list_nth(order, rank - 1)))
			rank--;
		rank += (int) clause->security_level * (list_length(order) + 1);
		while (at > 0 && list_nth_int(ranks, at - 1) > rank)
			at--;
		ranks = list_insert_nth_int(ranks, at, rank);
		sorted = list_insert_nth(sorted, at, clause);
	}
	return sorted;
}
