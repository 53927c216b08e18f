/*
 * jsonb_print.c
 *	  From stored jsonb straight to JSON text.  See jsonb_direct.h.
 */
#include "types/jsonb_direct.h"

#include "utils/fmgrprotos.h"

static void print_container(StringInfo out, const JsonbContainer *c, int depth);

/* It leaves room for a terminator, but writes none. */
static inline void
print_text(StringInfo out, const char *s, int len)
{
	if (unlikely(len >= out->maxlen - out->len))
		enlargeStringInfo(out, len);
	memcpy(out->data + out->len, s, len);
	out->len += len;
}

/* Prints the child at *offset in its container's body, and advances *offset. */
static inline void
print_child(StringInfo out, JEntry entry, const char *body, uint32 *offset, int depth)
{
	uint32		start = *offset;
	const char *aligned = body + INTALIGN(start);

	JBE_ADVANCE_OFFSET(*offset, entry);
	if (JBE_ISSTRING(entry))
		fields_append_string(out, body + start, *offset - start);
	else if (JBE_ISNUMERIC(entry))
	{
		char	   *s = DatumGetCString(DirectFunctionCall1(numeric_out, PointerGetDatum(aligned)));

		print_text(out, s, (int) strlen(s));
		pfree(s);
	}
	else if (JBE_ISCONTAINER(entry))
		print_container(out, (const JsonbContainer *) aligned, depth - 1);
	else if (JBE_ISNULL(entry))
		print_text(out, "null", 4);
	else if (JBE_ISBOOL_TRUE(entry))
		print_text(out, "true", 4);
	else
		print_text(out, "false", 5);
}

/* Beyond `depth` levels the server takes over, which needs no stack for them. */
static void
print_container(StringInfo out, const JsonbContainer *c, int depth)
{
	uint32		n = JsonContainerSize(c);
	bool		object = JsonContainerIsObject(c);
	const JEntry *values = c->children + (object ? n : 0);
	const char *body = (const char *) (values + n);
	uint32		name_at = 0;
	uint32		value_at = object ? getJsonbOffset(c, (int) n) : 0;

	if (depth == 0)
	{
		(void) JsonbToCString(out, unconstify(JsonbContainer *, c), 0);
		return;
	}
	if (!JsonContainerIsScalar(c))
		print_text(out, object ? "{" : "[", 1);
	for (uint32 i = 0; i < n; i++)
	{
		if (i > 0)
			print_text(out, ", ", 2);
		if (object)
		{
			print_child(out, c->children[i], body, &name_at, depth);
			print_text(out, ": ", 2);
		}
		print_child(out, values[i], body, &value_at, depth);
	}
	if (!JsonContainerIsScalar(c))
		print_text(out, object ? "}" : "]", 1);
}

void
jsonb_print(StringInfo out, const JsonbContainer *c)
{
	print_container(out, c, SIMPLE_DEPTH);
	out->data[out->len] = '\0';
}

void
fields_add_container(FieldsBuilder *b, const JsonbContainer *c)
{
	StringInfoData printed;

	initStringInfo(&printed);
	jsonb_print(&printed, c);
	fields_add(b, printed.data, printed.len);
	pfree(printed.data);
}
