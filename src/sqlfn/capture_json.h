/*
 * capture_json.h
 *	  A trigger's rows as JSON text, for the options of xcapture.
 */
#ifndef STREAM_CAPTURE_JSON_H
#define STREAM_CAPTURE_JSON_H

#include "executor/tuptable.h"
#include "lib/stringinfo.h"
#include "utils/relcache.h"

#include "sqlfn/capture_options.h"

typedef struct RowJson RowJson;

/* Looks up what the captured columns need, in the current memory context. */
extern RowJson *row_json_prepare(Relation table, const CaptureOptions *options);

/* Returns the row with its virtual generated columns, which a trigger gets as NULL. */
extern HeapTuple row_with_virtual(const RowJson *json, HeapTuple row, TupleTableSlot *slot);

/* Appends a member's name to an object that is still open. */
extern void json_begin_member(StringInfo object, const char *name);

/* Append one column (from 0) as to_json shows it, or all captured columns as an object. */
extern void row_json_value(RowJson *json, HeapTuple row, int column, StringInfo out);
extern void row_json_object(RowJson *json, HeapTuple row, StringInfo out);

#endif							/* STREAM_CAPTURE_JSON_H */
