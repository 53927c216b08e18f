/*
 * capture_options.h
 *	  The options of an xcapture trigger, which follow the stream's name.
 */
#ifndef STREAM_CAPTURE_OPTIONS_H
#define STREAM_CAPTURE_OPTIONS_H

#include "utils/relcache.h"

typedef struct CaptureOptions
{
	bool		json;			/* the entry is packed, so values have JSON types */
	bool		old;			/* an UPDATE also has the old row, as tg_old */
} CaptureOptions;

/*
 * Reads a trigger's arguments.  Reports an unknown or misplaced option at elevel, and also, if
 * there is any option, a column whose name the entry needs for itself.
 */
extern CaptureOptions capture_read_options(Relation table, char *const *args, int nargs,
										   int elevel);

#endif							/* STREAM_CAPTURE_OPTIONS_H */
