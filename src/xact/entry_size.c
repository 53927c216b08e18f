/*
 * entry_size.c
 *	  Refusing an entry that would make its database impossible to dump.  See entry_size.h.
 */
#include "postgres.h"

#include "utils/memutils.h"

#include "engine/listpack.h"
#include "xact/entry_size.h"

#define ENTRY_MB_MAX	511
#define ENTRY_BYTES_MAX ((Size) ENTRY_MB_MAX * 1024 * 1024)
#define TEXT_BYTES_MAX	(2 * ENTRY_BYTES_MAX)

/* In a dump, which doubles each backslash. */
#define CONTROL_BYTES	7		/* \\u0001 */
#define ESCAPE_BYTES	4		/* \\\\ */
#define ELEMENT_BYTES	24		/* {"$bytea": "\\\\x"}, and a separator */

StaticAssertDecl(TEXT_BYTES_MAX + 1024 * 1024 < MaxAllocSize, "the rest of the row has room");

#define SIZE_HINT	"Store the payload elsewhere, and add a reference to it."

void
entry_check_size(const uint8 *fields)
{
	if (lp_bytes(fields) > ENTRY_BYTES_MAX)
		ereport(ERROR,
				(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
				 errmsg("entry is too large"),
				 errdetail("It has %zu bytes, and the limit is %d MB.", (Size) lp_bytes(fields),
						   ENTRY_MB_MAX),
				 errhint(SIZE_HINT)));
}

/* An upper bound, whether the values are written as strings or in hexadecimal. */
static uint64
text_size(const uint8 *fields)
{
	const uint8 *end = fields + lp_bytes(fields);
	uint64		size = (uint64) lp_count(fields) * ELEMENT_BYTES;

	for (const uint8 *p = fields; p < end; p++)
		size += *p < ' ' ? CONTROL_BYTES : *p == '\\' || *p == '"' ? ESCAPE_BYTES : 2;
	return size;
}

void
entry_check_delayed_size(const uint8 *fields)
{
	entry_check_size(fields);
	if (lp_bytes(fields) > TEXT_BYTES_MAX / (CONTROL_BYTES + ELEMENT_BYTES) &&
		text_size(fields) > TEXT_BYTES_MAX)
		ereport(ERROR,
				(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
				 errmsg("delayed entry is too large"),
				 errdetail("With its special characters escaped, it could exceed 1 GB in a dump."),
				 errhint(SIZE_HINT)));
}
