/*
 * grant_hint.c
 *	  A hint for calls of xgrant and xrevoke that name PUBLIC.
 */
#include "postgres.h"

#include "tcop/tcopprot.h"

#include "module/hooks.h"

/*
 * The parser rejects 'public' as a regrole before xgrant or xrevoke runs, and an overload for
 * text would capture existing calls.  So add a hint to the server's error as it is reported.
 */
void
hint_at_public(ErrorData *e)
{
	const char *query = debug_query_string;

	if (e->sqlerrcode == ERRCODE_UNDEFINED_OBJECT && e->hint == NULL && e->message_id != NULL &&
		strcmp(e->message_id, "role \"%s\" does not exist") == 0 && strstr(e->message, "public") &&
		query != NULL && (strstr(query, "xgrant") || strstr(query, "xrevoke")))
		e->hint = pstrdup("In xgrant() and xrevoke(), PUBLIC is written as '-'.");
}
