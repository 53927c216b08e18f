/*
 * compress.h
 *	  Compression of rows in the journal and the segment table.
 */
#ifndef STREAM_COMPRESS_H
#define STREAM_COMPRESS_H

#include "access/htup.h"
#include "access/tupdesc.h"

#define COMPRESS_FROM	1024	/* bytes */

/* Defines stream.compression. */
extern void compress_init(void);

/* Compresses a plain value in place, if that is enabled and saves enough. */
extern void compress_value(bytea *value);

/* A row that is being restored into stream.shelf, compressed likewise unless it is a block. */
extern HeapTuple compress_shelf_row(HeapTuple row, TupleDesc desc);

/* A plain copy of a stored value, or NULL if its compressed data is corrupt.  Hold no LWLock. */
extern bytea *decompress_value(Datum stored);

#define COMPRESSED_CORRUPT	"its compressed data is corrupt"

#endif							/* STREAM_COMPRESS_H */
