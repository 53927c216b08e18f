/*
 * capture_options.h
 *	  The options of an xcapture trigger, which follow the stream's name.
 */
#ifndef STREAM_CAPTURE_OPTIONS_H
#define STREAM_CAPTURE_OPTIONS_H

#include "nodes/bitmapset.h"
#include "utils/relcache.h"

typedef struct CaptureOptions
{
	bool		json;			/* the entry is packed, so values have JSON types */
	bool		old;			/* an UPDATE also has the old row, as tg_old */
	Bitmapset  *columns;		/* attribute numbers of the column list; NULL without one */
} CaptureOptions;

/*
 * Reads a trigger's arguments.  Reports an unknown or misplaced option or a wrong column list at
 * elevel, and also, if there is any option, a captured column whose name the entry needs for
 * itself.  The result may only be used if elevel is ERROR.
 */
extern CaptureOptions capture_read_options(Relation table, const char *trigger, char *const *args,
										   int nargs, int elevel);

/* That check of the columns alone.  An existing trigger without options goes on hiding them. */
extern void capture_check_columns(Relation table, const CaptureOptions *options, int elevel);

extern bool capture_is_option(const char *arg);

static inline bool
capture_has_options(const CaptureOptions *options)
{
	return options->json || options->old || options->columns != NULL;
}

/* May the column's value appear in an entry? */
static inline bool
capture_includes(const CaptureOptions *options, const FormData_pg_attribute *att)
{
	return options->columns != NULL ? bms_is_member(att->attnum, options->columns)
		: !att->attisdropped;
}

#endif							/* STREAM_CAPTURE_OPTIONS_H */
