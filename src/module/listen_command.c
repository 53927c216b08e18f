/*
 * listen_command.c
 *	  LISTEN on a stream's channel turns its notifications on, and UNLISTEN turns them off.
 *
 * Many drivers listen on a connection of their own, which runs nothing but LISTEN, and which they
 * replace when it is lost.  An xlisten on another connection would end when a pool closes that one.
 *
 * Like the server, we act only when the transaction commits:
 *
 *	1. Each statement is noted.  It takes no snapshot and no lock, so SET TRANSACTION can follow it.
 *	2. Before the commit, each LISTEN checks xlisten's privileges and reserves its name.  This waits
 *	   for the streams to load, after statement_timeout has been turned off.
 *	3. After the commit, the statements are applied in their order, which cannot fail.
 *
 * The channel may be the application's own, so a failure in step 2 is only a warning.
 */
#include "postgres.h"

#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "commands/extension.h"
#include "miscadmin.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"

#include "api/listen.h"
#include "api/loop.h"
#include "module/hooks.h"
#include "sqlfn/execute.h"
#include "xact/xact.h"

typedef struct ListenAction
{
	KeyArg		key;			/* without a name for UNLISTEN * */
	bool		listens;
	Oid			role;
	SubTransactionId sub;
	ErrorData  *error;			/* why the name could not be reserved */
} ListenAction;

static List *actions;			/* oldest first; in the transaction's memory */

void
listen_note_statement(const char *channel, bool listens)
{
	const char *name = channel != NULL ? strm_channel_stream(channel) : NULL;
	MemoryContext caller;
	ListenAction *action;

	if (channel != NULL && name == NULL)
		return;
	caller = MemoryContextSwitchTo(TopTransactionContext);
	action = palloc0(sizeof(ListenAction));
	if (name != NULL)
		action->key = (KeyArg) {pstrdup(name), strlen(name)};
	action->listens = listens;
	action->role = GetUserId();
	action->sub = GetCurrentSubTransactionId();
	actions = lappend(actions, action);
	MemoryContextSwitchTo(caller);
}

static void
reserve(void *key)
{
	/* This checks USAGE. */
	(void) LookupExplicitNamespace("stream", false);
	require_execute("xlisten", "stream_xlisten");

	/* The transaction's snapshot may be too old, and a DEFERRABLE one would wait for others. */
	InvalidateCatalogSnapshot();
	PushActiveSnapshot(GetCatalogSnapshot(RelationRelationId));
	api_listen(*(KeyArg *) key, LISTEN_RESERVED);
	PopActiveSnapshot();
}

static void
reserve_as_role(void *arg)
{
	ListenAction *action = arg;

	api_loop_run_as(action->role, reserve, &action->key);
}

static void
try_reserve(void *arg)
{
	((ListenAction *) arg)->error = strm_try(reserve_as_role, arg);
}

/*
 * Reserves the name of a LISTEN, or warns.  This takes two subtransactions, because the server
 * asserts that none rolls back directly into a transaction block that is committing.
 */
static void
reserve_or_warn(ListenAction *action)
{
	ErrorData  *error = strm_try(try_reserve, action);

	if (error != NULL)
		ReThrowError(error);
	error = action->error;
	if (error == NULL)
		return;
	if (ERRCODE_TO_CATEGORY(error->sqlerrcode) == ERRCODE_OPERATOR_INTERVENTION)
		ReThrowError(error);
	ereport(WARNING,
			(errcode(error->sqlerrcode),
			 errmsg("could not enable notifications for stream \"%s\": %s", action->key.name,
					error->message),
			 error->detail != NULL ? errdetail_internal("%s", error->detail) : 0,
			 errhint("Remove the cause, and repeat LISTEN.")));
}

static void
apply(const ListenAction *action)
{
	if (action->key.name == NULL)
		strm_unlisten_all(LISTEN_BY_STATEMENT);
	else if (!action->listens)
		strm_unlisten(action->key.name, action->key.len, LISTEN_BY_STATEMENT);
	else if (action->error == NULL)
		strm_listen_confirm(action->key.name, action->key.len);
}

void
listen_at_xact(XactEvent event)
{
	if (actions == NIL)
		return;
	for (int i = 0; i < list_length(actions); i++)
	{
		ListenAction *action = list_nth(actions, i);

		if (event == XACT_EVENT_COMMIT)
			apply(action);
		else if (event == XACT_EVENT_PRE_COMMIT && action->listens &&
				 OidIsValid(get_extension_oid("stream", true)))
			reserve_or_warn(action);
	}
	if (event == XACT_EVENT_COMMIT || event == XACT_EVENT_ABORT || event == XACT_EVENT_PREPARE)
	{
		strm_unlisten_all(LISTEN_RESERVED);
		actions = NIL;
	}
}

/* Subtransactions that began after this one are its children. */
void
listen_at_sub_abort(SubTransactionId sub)
{
	while (actions != NIL && ((ListenAction *) llast(actions))->sub >= sub)
		actions = list_delete_last(actions);
}
