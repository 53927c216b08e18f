/*
 * needs_session.c
 *	  A library for test/t/handler_session.pl that relies on the state of a client's session.
 *
 * TimescaleDB starts when a statement is first parsed, and pglogical allocates in MessageContext.
 * Where they would lose rows or crash, this reports what is missing.
 */
#include "postgres.h"

#include "fmgr.h"
#include "parser/analyze.h"
#include "tcop/pquery.h"
#include "utils/builtins.h"
#include "utils/memutils.h"

PG_MODULE_MAGIC;

#define LEAKED_BYTES	1000

#if PG_VERSION_NUM >= 190000
typedef const JumbleState Jumble;
#else
typedef JumbleState Jumble;
#endif

void		_PG_init(void);		/* NOLINT: the server chooses the name */

static post_parse_analyze_hook_type next_hook;
static bool has_parsed;

static void
note_parse(ParseState *state, Query *query, Jumble * jumble)
{
	has_parsed = true;
	if (next_hook != NULL)
		next_hook(state, query, jumble);
}

/* Returns what this process lacks, and leaves some memory behind in the statement's contexts. */
PG_FUNCTION_INFO_V1(use_session);
Datum
use_session(PG_FUNCTION_ARGS)
{
	bool		has_portal = ActivePortal != NULL && ActivePortal->status == PORTAL_ACTIVE;

	if (MessageContext != NULL)
		(void) MemoryContextAllocZero(MessageContext, LEAKED_BYTES);
	if (PortalContext != NULL)
		(void) MemoryContextAllocZero(PortalContext, LEAKED_BYTES);
	PG_RETURN_TEXT_P(cstring_to_text(psprintf("%s%s%s%s", has_parsed ? "" : " parse",
											  has_portal ? "" : " portal",
											  MessageContext != NULL ? "" : " MessageContext",
											  PortalContext != NULL ? "" : " PortalContext")));
}

PG_FUNCTION_INFO_V1(allocated_bytes);
Datum
allocated_bytes(PG_FUNCTION_ARGS)
{
	PG_RETURN_INT64((int64) MemoryContextMemAllocated(TopMemoryContext, true));
}

void
_PG_init(void)
{
	next_hook = post_parse_analyze_hook;
	post_parse_analyze_hook = note_parse;
}
