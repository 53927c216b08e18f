/*
 * reply.h
 *	  Appending replies to a session's output, in RESP2 or RESP3.
 *
 * User data goes out only in bulk strings, which have a length, and in errors, where line breaks
 * are replaced.  So it cannot forge a reply.
 */
#ifndef STREAM_RESP_REPLY_H
#define STREAM_RESP_REPLY_H

#include "api/fetch.h"
#include "resp/command.h"

extern void reply_status(RespCall *call, const char *constant);
extern void reply_error(RespCall *call, const char *message);
extern void reply_int(RespCall *call, int64 value);
extern void reply_double(RespCall *call, float8 value);
extern void reply_bulk(RespCall *call, const char *data, Size len);
extern void reply_string(RespCall *call, const char *string);
extern void reply_verbatim(RespCall *call, const char *string);
extern void reply_id(RespCall *call, StreamId id);
extern void reply_null(RespCall *call);
extern void reply_null_array(RespCall *call);

/* Headers; the elements follow.  A map has twice as many. */
extern void reply_array(RespCall *call, int64 count);
extern void reply_map(RespCall *call, int64 count);
extern void reply_set(RespCall *call, int64 count);

/* Where the count is known last: note the position, append the elements, insert the header. */
static inline int
reply_position(const RespCall *call)
{
	return call->session->output.len;
}

extern void reply_array_at(RespCall *call, int position, int64 count);
extern void reply_map_at(RespCall *call, int position, int64 count);
extern void reply_id_at(RespCall *call, int position, StreamId id);

/* [name, value, ...] */
extern void reply_fields(RespCall *call, const NodeEntry *entry);
extern void reply_int_array(RespCall *call, const int32 *values, int count);

/* Pairs of a map. */
extern void reply_named_int(RespCall *call, const char *name, int64 value);
extern void reply_named_id(RespCall *call, const char *name, StreamId id);
extern void reply_named_string(RespCall *call, const char *name, const char *value);

/* An array of the entries that its sink receives. */
typedef struct EntryArray
{
	EntrySink	sink;
	RespCall   *call;
	int			position;
	int64		count;
} EntryArray;

extern EntryArray entry_array_begin(RespCall *call);

/* Begin one with the entries of a range.  Too many are refused before they fill memory. */
extern EntryArray entry_array_of_range(RespCall *call, const RangeArgs *range);
extern void entry_array_end(const EntryArray *array);

#endif							/* STREAM_RESP_REPLY_H */
