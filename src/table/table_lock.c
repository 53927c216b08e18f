/*
 * table_lock.c
 *	  Foreign tables over streams: FOR UPDATE and its relatives.
 *
 * Entries cannot be locked, so with SKIP LOCKED two workers would get the same one.  The clause is
 * harmless if it also locks the rows of a table that the entries are joined to, or if the statement
 * deletes from the foreign table, since only one transaction can delete an entry.
 *
 * The planner decides, but the error waits until the scan starts: a partition may still be pruned.
 */
#include "postgres.h"

#include "catalog/pg_class.h"
#include "catalog/pg_inherits.h"
#include "optimizer/prep.h"
#include "parser/parsetree.h"
#include "utils/lsyscache.h"

#include "table/table.h"

/* The wrappers of other foreign tables, such as postgres_fdw, lock rows in their own way. */
static bool
can_lock(const RangeTblEntry *rte, const FdwRoutine *ours)
{
	return rte->relkind != RELKIND_FOREIGN_TABLE ||
		GetFdwRoutineByRelId(rte->relid)->GetForeignPlan != ours->GetForeignPlan;
}

/* Does this level of the query lock a table, other than `own` and its partitions? */
static bool
locks_table(PlannerInfo *root, Index own, const FdwRoutine *ours)
{
	for (int i = 0; i < list_length(root->rowMarks); i++)
	{
		const PlanRowMark *mark = list_nth_node(PlanRowMark, root->rowMarks, i);
		const RangeTblEntry *rte = planner_rt_fetch(mark->rti, root);

		if (mark->strength != LCS_NONE && mark->prti != own && !mark->isParent &&
			rte->rtekind == RTE_RELATION && can_lock(rte, ours))
			return true;
	}
	return false;
}

/* A subquery or view that has no clause of its own has got it from the level above. */
static bool
clause_locks_table(PlannerInfo *root, Index own, const FdwRoutine *ours)
{
	return locks_table(root, own, ours) ||
		(!root->parse->hasForUpdate && root->parent_root != NULL &&
		 clause_locks_table(root->parent_root, 0, ours));
}

static bool
deletes_from(const Query *query, Oid table)
{
	if (query->commandType == CMD_DELETE)
	{
		Oid			target = rt_fetch(query->resultRelation, query->rtable)->relid;

		if (list_member_oid(find_all_inheritors(target, NoLock, NULL), table))
			return true;
	}
	for (int i = 0; i < list_length(query->cteList); i++)
	{
		const CommonTableExpr *with = list_nth_node(CommonTableExpr, query->cteList, i);

		if (deletes_from(castNode(Query, with->ctequery), table))
			return true;
	}
	return false;
}

bool
table_needs_locks(PlannerInfo *root, const RelOptInfo *rel)
{
	const PlanRowMark *mark = get_plan_rowmark(root->rowMarks, rel->relid);
	const PlannerInfo *top = root;

	if (mark == NULL || mark->strength == LCS_NONE)
		return false;
	while (top->parent_root != NULL)
		top = top->parent_root;
	return !clause_locks_table(root, mark->prti, rel->fdwroutine) &&
		!deletes_from(top->parse, planner_rt_fetch(rel->relid, root)->relid);
}

void
table_refuse_locks(Oid table)
{
	ereport(ERROR,
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
			 errmsg("cannot lock rows in foreign table \"%s\"", get_rel_name(table)),
			 errdetail("The entries of a stream cannot be locked."),
			 errhint("To give each entry to one worker, use stream.xconsume(). "
					 "Otherwise, remove the locking clause.")));
}
