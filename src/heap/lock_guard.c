/*
 * lock_guard.c
 *	  Keeping LOCK TABLE from reaching our tables through a view.
 *
 * Every role has UPDATE on the view stream.delayed, because privileges are per stream.  That
 * also allows it to LOCK the view, and the server then locks the view's tables with the
 * privileges of the view's owner.  Any role could block all delayed entries that way.
 */
#include "postgres.h"

#include "access/relation.h"
#include "catalog/namespace.h"
#include "commands/extension.h"
#include "miscadmin.h"
#include "nodes/nodeFuncs.h"
#include "rewrite/rewriteHandler.h"
#include "storage/lmgr.h"
#include "utils/acl.h"
#include "utils/lsyscache.h"

#include "heap/delay_table.h"

/* Add the relations that a query names to *relations. */
static bool
collect_relations(Node *node, List **relations)
{
	if (node == NULL)
		return false;
	if (IsA(node, Query))
		return query_tree_walker((Query *) node, collect_relations, relations,
								 QTW_EXAMINE_RTES_BEFORE);
	if (!IsA(node, RangeTblEntry))
		return expression_tree_walker(node, collect_relations, relations);
	if (((RangeTblEntry *) node)->rtekind == RTE_RELATION)
		*relations = list_append_unique_oid(*relations, ((RangeTblEntry *) node)->relid);
	return false;
}

/* The relations that the statement locks, through any depth of views. */
static List *
locked_relations(const LockStmt *stmt)
{
	List	   *relations = NIL;

	for (int i = 0; i < list_length(stmt->relations); i++)
		relations = lappend_oid(relations,
								RangeVarGetRelid(list_nth(stmt->relations, i), NoLock, true));
	for (int i = 0; i < list_length(relations); i++)
	{
		Oid			relid = list_nth_oid(relations, i);
		Relation	view;

		if (get_rel_relkind(relid) != RELKIND_VIEW)
			continue;
		if (!stmt->nowait)
			LockRelationOid(relid, AccessShareLock);
		else if (!ConditionalLockRelationOid(relid, AccessShareLock))
			continue;			/* the statement fails there too */
		view = try_relation_open(relid, NoLock);
		if (view != NULL)
		{
			(void) collect_relations((Node *) get_view_query(view), &relations);
			relation_close(view, NoLock);
		}
		UnlockRelationOid(relid, AccessShareLock);
	}
	return relations;
}

void
delay_check_lock(const LockStmt *stmt)
{
	Oid			table;

	if (stmt->mode <= RowExclusiveLock || !OidIsValid(get_extension_oid("stream", true)))
		return;
	table = get_relname_relid("delay", get_namespace_oid("stream", true));
	if (OidIsValid(table) && pg_class_aclcheck(table, GetUserId(), ACL_UPDATE) != ACLCHECK_OK &&
		list_member_oid(locked_relations(stmt), table))
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("permission denied to lock table \"stream.delay\""),
				 errdetail("The lock would block the delayed entries of all streams."),
				 errhint("Lock rows of stream.delayed with SELECT ... FOR UPDATE.")));
}
