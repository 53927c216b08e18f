/*
 * reply.c
 *	  Appending replies to a session's output.
 */
#include "postgres.h"

#include <math.h>

#include "common/shortest_dec.h"
#include "utils/builtins.h"
#include "utils/memutils.h"

#include "api/result_size.h"
#include "resp/reply.h"
#include "types/idtext.h"

/* Replies leave room for the error that reports one that is too large. */
#define OUTPUT_MAX		(MaxAllocSize - (Size) 64 * 1024)

static inline bool
is_resp3(const RespCall *call)
{
	return call->session->client.protocol == 3;
}

static inline void
check_size(Size size)
{
	if (unlikely(size > OUTPUT_MAX))
		fail("ERR the reply would exceed 1 GB; use COUNT");
}

static inline char *
reserve(StringInfo out, Size bytes)
{
	check_size(out->len + bytes);
	if (unlikely(out->len + bytes >= (Size) out->maxlen))
		enlargeStringInfo(out, (int) bytes);
	return out->data + out->len;
}

static void
append_header(RespCall *call, char type, int64 value)
{
	StringInfo	out = &call->session->output;
	char	   *at = reserve(out, RESP_HEADER_MAX);

	out->len += (int) resp_write_header(at, type, value);
}

static void
append_line(RespCall *call, const char *data, Size len)
{
	StringInfo	out = &call->session->output;
	char	   *at = reserve(out, len + 2);

	memcpy(at, data, len);
	at[len] = '\r';
	at[len + 1] = '\n';
	out->len += (int) len + 2;
}

static void
insert_bytes(RespCall *call, int position, const char *bytes, Size len)
{
	StringInfo	out = &call->session->output;

	(void) reserve(out, len);
	memmove(out->data + position + len, out->data + position, out->len - position);
	memcpy(out->data + position, bytes, len);
	out->len += (int) len;
}

static void
insert_header(RespCall *call, int position, char type, int64 value)
{
	char		header[RESP_HEADER_MAX];
	Size		len = resp_write_header(header, type, value);

	insert_bytes(call, position, header, len);
}

void
reply_status(RespCall *call, const char *constant)
{
	appendStringInfoChar(&call->session->output, '+');
	append_line(call, constant, strlen(constant));
}

void
reply_error(RespCall *call, const char *message)
{
	StringInfo	out = &call->session->output;

	appendStringInfoChar(out, '-');
	for (const char *c = message; *c != '\0'; c++)
		appendStringInfoChar(out, *c == '\r' || *c == '\n' ? ' ' : *c);
	appendStringInfoString(out, "\r\n");
}

void
reply_int(RespCall *call, int64 value)
{
	append_header(call, ':', value);
}

void
reply_bulk(RespCall *call, const char *data, Size len)
{
	StringInfo	out = &call->session->output;
	char	   *at = reserve(out, RESP_HEADER_MAX + len + 2);

	at += resp_write_header(at, '$', (int64) len);
	memcpy(at, data, len);
	at[len] = '\r';
	at[len + 1] = '\n';
	out->len = (int) (at + len + 2 - out->data);
}

void
reply_string(RespCall *call, const char *string)
{
	reply_bulk(call, string, strlen(string));
}

/* Integers have no exponent, since Symfony compares timestamps as strings. */
void
reply_double(RespCall *call, float8 value)
{
	char		digits[DOUBLE_SHORTEST_DECIMAL_LEN];

	if (isinf(value))
		strlcpy(digits, value < 0 ? "-inf" : "inf", sizeof(digits));
	else if (value == rint(value) && fabs(value) <= (float8) (PG_INT64_MAX / 2))
		(void) pg_lltoa((int64) value, digits);
	else
		(void) double_to_shortest_decimal_buf(value, digits);
	if (!is_resp3(call))
	{
		reply_string(call, digits);
		return;
	}
	appendStringInfoChar(&call->session->output, ',');
	append_line(call, digits, strlen(digits));
}

void
reply_verbatim(RespCall *call, const char *string)
{
	const char *content = is_resp3(call) ? psprintf("txt:%s", string) : string;
	Size		len = strlen(content);

	append_header(call, is_resp3(call) ? '=' : '$', (int64) len);
	append_line(call, content, len);
}

void
reply_id(RespCall *call, StreamId id)
{
	char		buf[IDTEXT_OUT_MAX];
	Size		len = idtext_print(id, buf);

	reply_bulk(call, buf, len);
}

static void
append_null(RespCall *call, char resp2_type)
{
	if (is_resp3(call))
		append_line(call, "_", 1);
	else
		append_header(call, resp2_type, -1);
}

void
reply_null(RespCall *call)
{
	append_null(call, '$');
}

void
reply_null_array(RespCall *call)
{
	append_null(call, '*');
}

void
reply_array(RespCall *call, int64 count)
{
	append_header(call, '*', count);
}

void
reply_map(RespCall *call, int64 count)
{
	reply_map_at(call, reply_position(call), count);
}

void
reply_set(RespCall *call, int64 count)
{
	append_header(call, is_resp3(call) ? '~' : '*', count);
}

void
reply_array_at(RespCall *call, int position, int64 count)
{
	insert_header(call, position, '*', count);
}

void
reply_map_at(RespCall *call, int position, int64 count)
{
	insert_header(call, position, is_resp3(call) ? '%' : '*', is_resp3(call) ? count : 2 * count);
}

void
reply_id_at(RespCall *call, int position, StreamId id)
{
	char		buf[IDTEXT_OUT_MAX];
	Size		len = idtext_print(id, buf);
	const char *bulk = psprintf("$%zu\r\n%s\r\n", len, buf);

	insert_bytes(call, position, bulk, strlen(bulk));
}

static inline const uint8 *
reply_element(RespCall *call, const uint8 *element)
{
	LpValue		value;

	lp_get(element, &value);
	reply_bulk(call, value.str, value.len);
	return lp_next(element);
}

void
reply_fields(RespCall *call, const NodeEntry *entry)
{
	const uint8 *name = entry->names;
	const uint8 *value = entry->values;

	reply_array(call, 2 * (int64) entry->nfields);
	for (uint32 i = 0; i < entry->nfields; i++)
	{
		name = reply_element(call, name);
		if (entry->same_fields)
			value = reply_element(call, value);
		else
			name = reply_element(call, name);	/* names and values alternate */
	}
}

/* [id, [name, value, ...]] */
static void
reply_entry(RespCall *call, const NodeEntry *entry)
{
	reply_array(call, 2);
	reply_id(call, entry->id);
	reply_fields(call, entry);
}

void
reply_int_array(RespCall *call, const int32 *values, int count)
{
	reply_array(call, count);
	for (int i = 0; i < count; i++)
		reply_int(call, values[i]);
}

void
reply_named_int(RespCall *call, const char *name, int64 value)
{
	reply_string(call, name);
	reply_int(call, value);
}

void
reply_named_id(RespCall *call, const char *name, StreamId id)
{
	reply_string(call, name);
	reply_id(call, id);
}

void
reply_named_string(RespCall *call, const char *name, const char *value)
{
	reply_string(call, name);
	reply_string(call, value);
}

static void
put_entry(EntrySink *sink, int key, const NodeEntry *entry, const Given *given)
{
	EntryArray *array = (EntryArray *) sink;

	if (entry != NULL)
		reply_entry(array->call, entry);
	else
		reply_id(array->call, given->id);
	array->count++;
}

EntryArray
entry_array_begin(RespCall *call)
{
	return (EntryArray) {{put_entry}, call, reply_position(call)};
}

void
entry_array_end(const EntryArray *array)
{
	reply_array_at(array->call, array->position, array->count);
}

typedef struct MeasuringSink
{
	EntrySink	sink;
	RespCall   *call;
	Size		size;			/* of the output, had the entries stayed in it */
} MeasuringSink;

static void
measure_entry(EntrySink *sink, int key, const NodeEntry *entry, const Given *given)
{
	MeasuringSink *measure = (MeasuringSink *) sink;
	StringInfo	out = &measure->call->session->output;
	int			before = out->len;

	reply_entry(measure->call, entry);
	measure->size += out->len - before;
	out->len = before;
	check_size(measure->size);
}

typedef struct RangeSink
{
	EntryArray	array;
	const RangeArgs *range;
	bool		measured;
} RangeSink;

/* Once the reply is large, make sure that the rest of the range will fit. */
static void
put_range_entry(EntrySink *sink, int key, const NodeEntry *entry, const Given *given)
{
	RangeSink  *reply = (RangeSink *) sink;
	RespCall   *call = reply->array.call;
	MeasuringSink measure;
	RangeArgs	rest;

	put_entry(sink, key, entry, given);
	if (reply->measured ||
		(Size) (reply_position(call) - reply->array.position) <= RESULT_UNMEASURED_MAX)
		return;
	reply->measured = true;
	measure = (MeasuringSink) {{measure_entry}, call, reply_position(call)};
	rest = *reply->range;
	rest.count -= reply->array.count;
	*(rest.reverse ? &rest.hi : &rest.lo) = entry->id;
	if (rest.reverse ? sid_prev(&rest.hi) : sid_next(&rest.lo))
		api_range(&rest, &measure.sink);
}

EntryArray
entry_array_of_range(RespCall *call, const RangeArgs *range)
{
	RangeSink	reply = {{{put_range_entry}, call, reply_position(call)}, range};

	api_range(range, &reply.array.sink);
	reply.array.sink.put = put_entry;
	return reply.array;
}
