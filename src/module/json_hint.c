/*
 * json_hint.c
 *	  A hint for queries that treat fields as jsonb.
 *
 * Defining the other operators of jsonb would change the meaning of queries that use no stream, so
 * the server's error gets a hint that names the cast as it is reported.
 */
#include "postgres.h"

#include <ctype.h>

#include "module/json_hint.h"

#define TYPE_NAME	"streamfields"

static bool
is_name_char(char c)
{
	return isalnum((unsigned char) c) || c == '_';
}

/* Does the message name the type itself, rather than its array or a longer name? */
static bool
names_fields(const char *message)
{
	for (const char *at = message; (at = strstr(at, TYPE_NAME)) != NULL; at++)
	{
		char		next = at[strlen(TYPE_NAME)];

		if ((at == message || !is_name_char(at[-1])) && !is_name_char(next) && next != '[')
			return true;
	}
	return false;
}

/* message_id is the untranslated format. */
static bool
lacks_jsonb_feature(const ErrorData *e)
{
	const char *id = e->message_id;

	if (strcmp(id, "function %s does not exist") == 0)
		return strstr(e->message, "jsonb_") != NULL;
	return strcmp(id, "operator does not exist: %s") == 0 ||
		strcmp(id, "operator is not unique: %s") == 0 ||
		strcmp(id, "cannot subscript type %s because it does not support subscripting") == 0;
}

void
hint_at_unpack_json(ErrorData *e)
{
	if (e->message_id != NULL && lacks_jsonb_feature(e) && names_fields(e->message))
		e->hint = pstrdup("To use the operators and functions of jsonb, write fields::jsonb.");
}
