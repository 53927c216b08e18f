/*
 * image.h
 *	  A stream as a whole, between memory and a payload or a copy.  Not for front ends.
 */
#ifndef STREAM_API_IMAGE_H
#define STREAM_API_IMAGE_H

#include "api/api.h"
#include "wire/dump.h"

/* Yields entries as dump_next does. */
typedef struct EntrySource
{
	bool		(*next) (struct EntrySource *source, StreamId *id, const uint8 **fields);
} EntrySource;

/*
 * Only digests of idempotency keys are stored.  In an image they are this prefix and the digest
 * in hexadecimal, and such strings are not hashed again.
 */
#define DIGEST_PREFIX		"sha256:"
#define DIGEST_PREFIX_LEN	(sizeof(DIGEST_PREFIX) - 1)
#define DIGEST_TEXT_LEN		(DIGEST_PREFIX_LEN + 2 * IDMP_DIGEST)

/* --- image_take.c --- */

typedef struct Image
{
	EntrySource entries;
	DumpInfo	info;			/* a released entry has the time at which it is due */
	View		view;

	/* private */
	Reader	   *reader;
	FieldsBuf	fields;
} Image;

/* False: the stream is gone. */
extern bool image_take(Target *t, Image *image);

/* Open only the entries of a range, leaving info and view alone. */
extern void image_entries(Target *t, StreamId lo, StreamId hi, Image *image);
extern bool image_next(EntrySource *source, StreamId *id, const uint8 **fields);

/* After its entries were read.  False: the stream was dropped meanwhile, so some may be missing. */
extern bool image_close(Target *t, Image *image);

/* --- image_install.c --- */

/* Fill a stream from strm_install_begin.  settings: a header, whose ids and counter are ignored. */
extern void image_install(Target *t, const DumpInfo *info, EntrySource *entries,
						  const StreamHeader *settings);

#endif							/* STREAM_API_IMAGE_H */
