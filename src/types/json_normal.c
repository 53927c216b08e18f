/*
 * json_normal.c
 *	  Laying out JSON text as jsonb prints it, without building a jsonb.
 */
#include "postgres.h"

#include "miscadmin.h"

#include "types/json_normal.h"
#include "types/packed.h"

/* A member that is in the output, from its name to the end of its value. */
typedef struct PrintedMember
{
	JsonSpan	name;			/* decoded */
	int			start;
	int			len;
} PrintedMember;

static bool print_value(JsonSpan *json, int depth, StringInfo out);

static inline void
print_text(StringInfo out, const char *s, size_t len)
{
	if (unlikely(len >= (size_t) (out->maxlen - out->len)))
		enlargeStringInfo(out, (int) len);
	memcpy(out->data + out->len, s, len);
	out->len += (int) len;
}

/* jsonb has the shorter name first. */
static inline int
compare_names(JsonSpan a, JsonSpan b)
{
	return a.len != b.len ? (a.len > b.len ? 1 : -1) : memcmp(a.str, b.str, a.len);
}

/* Inserts a member among n sorted ones.  Returns its position, or -1 if its name is there. */
static int
insert_member(PrintedMember *members, int n, PrintedMember member)
{
	StrmAssert(n < SIMPLE_MEMBERS);
	for (; n > 0; n--)
	{
		int			order = compare_names(members[n - 1].name, member.name);

		if (order == 0)
			return -1;
		if (order < 0)
			break;
		members[n] = members[n - 1];
	}
	members[n] = member;
	return n;
}

/* Prints the members that make up the output from `start` on again, in the order of the array. */
static void
reorder_members(const PrintedMember *members, int n, int start, StringInfo out)
{
	char	   *before = memcpy(palloc(out->len - start), out->data + start, out->len - start);

	out->len = start;
	for (int i = 0; i < n; i++)
	{
		if (i > 0)
			print_text(out, ", ", 2);
		print_text(out, before + (members[i].start - start), members[i].len);
	}
	pfree(before);
}

static bool
print_members(JsonSpan *json, int depth, StringInfo out)
{
	PrintedMember members[SIMPLE_MEMBERS];
	int			n = 0;
	int			start = out->len;
	bool		in_order = true;

	do
	{
		PrintedMember member;
		unsigned	found = 0;
		int			position;

		if (n == SIMPLE_MEMBERS || !json_scan_name(json, &member.name, &found) ||
			needs_conversion(found))
			return false;
		if (n > 0)
			print_text(out, ", ", 2);
		member.start = out->len;
		print_text(out, member.name.str - 1, member.name.len + 2);
		print_text(out, ": ", 2);
		if (!print_value(json, depth, out))
			return false;
		member.len = out->len - member.start;
		member.name = without_escapes(member.name, found, false);
		position = insert_member(members, n, member);
		if (position < 0)
			return false;
		in_order = in_order && position == n;
		n++;
	} while (json_accept(json, ','));
	if (!in_order)
		reorder_members(members, n, start, out);
	return true;
}

static bool
print_elements(JsonSpan *json, int depth, StringInfo out)
{
	while (print_value(json, depth, out))
	{
		CHECK_FOR_INTERRUPTS();
		if (!json_accept(json, ','))
			return true;
		print_text(out, ", ", 2);
	}
	return false;
}

static bool
print_scalar(JsonSpan *json, StringInfo out)
{
	JsonSpan	scalar;
	unsigned	found = 0;

	if (!json_scan_value(json, &scalar, 0, &found) || (found & JSON_HAS_EXTREME_NUMBER) != 0)
		return false;
	scalar = json_unsigned_zero(scalar);
	print_text(out, scalar.str, scalar.len);
	return true;
}

static bool
print_value(JsonSpan *json, int depth, StringInfo out)
{
	bool		is_object = json_accept(json, '{');
	const char *brackets = is_object ? "{}" : "[]";

	if (!is_object && !json_accept(json, '['))
		return print_scalar(json, out);
	if (depth == 0)
		return false;
	print_text(out, &brackets[0], 1);
	if (!json_accept(json, brackets[1]))
	{
		bool		valid = is_object ? print_members(json, depth - 1, out)
			: print_elements(json, depth - 1, out);

		if (!valid || !json_accept(json, brackets[1]))
			return false;
	}
	print_text(out, &brackets[1], 1);
	return true;
}

bool
json_normalize(JsonSpan *json)
{
	JsonSpan	rest = *json;
	StringInfoData out;

	initStringInfo(&out);
	if (!print_value(&rest, SIMPLE_DEPTH, &out) || !json_at_end(&rest))
		return false;
	*json = (JsonSpan) {out.data, out.len};
	return true;
}
