/*
 * jsonb_writer.h
 *	  Writing a jsonb value directly in its stored form.
 *
 * The server's pushJsonbValue builds a tree first, which takes over ten times the size of the
 * result, and checks the size only afterwards.
 */
#ifndef STREAM_JSONB_WRITER_H
#define STREAM_JSONB_WRITER_H

#include "lib/stringinfo.h"
#include "utils/jsonb.h"

#define JSONB_BYTES_MAX		((Size) JENTRY_OFFLENMASK)

typedef struct JsonbWriter
{
	void		(*too_large) (void);	/* raises an error; called beyond JSONB_BYTES_MAX */
	Size		keep;			/* beyond this size, values are only counted */

	/* private */
	Size		size;			/* so far, without padding */
	StringInfoData data;		/* the children of all open containers, without padding */
	StringInfoData children;	/* their types and lengths */
} JsonbWriter;

/* Where an open container begins. */
typedef struct JsonbMark
{
	int			data;
	int			children;
} JsonbMark;

/*
 * All memory comes from the context that is current now.  too_large may be NULL if the caller
 * limits the size itself.
 */
extern void jsonb_writer_init(JsonbWriter *w, Size keep, void (*too_large) (void));

/* Abandons the value, and frees the buffers. */
extern void jsonb_writer_free(JsonbWriter *w);

/* Starts another value in the same buffers. */
extern void jsonb_writer_reset(JsonbWriter *w);

/* The children of an object are keys and values in turn.  The keys must be distinct strings. */
extern JsonbMark jsonb_open(const JsonbWriter *w);
extern void jsonb_close_array(JsonbWriter *w, JsonbMark mark);
extern void jsonb_close_object(JsonbWriter *w, JsonbMark mark);

/* Returns false, and leaves the object open, if a key is repeated. */
extern bool jsonb_try_close_object(JsonbWriter *w, JsonbMark mark);

extern void jsonb_write_string(JsonbWriter *w, const char *s, Size len);
extern void jsonb_write_int(JsonbWriter *w, int64 n);
extern void jsonb_write_numeric(JsonbWriter *w, Numeric n);
extern void jsonb_write_bool(JsonbWriter *w, bool value);
extern void jsonb_write_null(JsonbWriter *w);

/* The outermost container, once it is closed.  NULL if it was larger than `keep`. */
extern Jsonb *jsonb_writer_finish(JsonbWriter *w);

/* The same for a writer that keeps everything.  The value is valid until the next reset. */
extern Jsonb *jsonb_writer_value(JsonbWriter *w);

#endif							/* STREAM_JSONB_WRITER_H */
