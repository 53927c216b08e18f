/*
 * shortcut.h
 *	  Converting a field to a common type without the type's input function.
 *
 * A shortcut accepts only the usual spelling, and returns the same bytes as the input function,
 * whatever the session's settings.  It declines all other text, and raises no error for it.
 */
#ifndef STREAM_SHORTCUT_H
#define STREAM_SHORTCUT_H

#include "postgres.h"

#include "datatype/timestamp.h"

#include "engine/listpack.h"
#include "types/jsonb_writer.h"

/* The state for one column. */
typedef struct Shortcut
{
	Datum		value;			/* the result, which is valid until the next conversion */
	int64		most;			/* the largest int4 or int8; 0 for other types */

	/* private */
	bool		(*convert) (struct Shortcut *s, const uint8 *elem); /* NULL: no scalar shortcut */
	int32		typmod;
	bool		json_numbers;
	LpValue		input;			/* here, so that the converters need no stack protector */
	int32		buffer[17];		/* a short text, a numeric or a uuid */
	JsonbWriter writer;
} Shortcut;

/* With json_numbers, a numeric that JSON does not allow, such as 007, is declined. */
extern void shortcut_init(Shortcut *s, Oid type, int32 typmod, bool json_numbers);

/* Converts a listpack element.  A long text is allocated in the current context. */
static inline bool
shortcut_scalar(Shortcut *s, const uint8 *elem)
{
	return s->convert != NULL && s->convert(s, elem);
}

/* The same for the text of a decimal that has these digits, `scale` of them after the point. */
extern bool shortcut_decimal(Shortcut *s, int64 digits, int scale);

/* Its case for a type that has `most`, which is all that it reads. */
static inline bool
shortcut_integer(Shortcut *s, int64 digits, int scale)
{
	s->value = Int64GetDatum(digits);
	return scale == 0 && digits <= s->most && digits >= -s->most - 1;
}

/* Converts a JSON object or array.  The column's type must be jsonb. */
extern bool shortcut_jsonb(Shortcut *s, const LpValue *v);

/* Reads ISO 8601 with a zone, and no finer than microseconds. */
extern bool shortcut_time(const LpValue *v, TimestampTz *time);

#endif							/* STREAM_SHORTCUT_H */
