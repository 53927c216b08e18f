/*
 * dump.h
 *	  The payload of DUMP and RESTORE: one stream in the format of Redis' RDB files.
 *
 * docs/internals/dump.md describes the bytes.  Everything but the entries is held in a DumpInfo;
 * entries pass through one node at a time.  Memory comes from the caller, who frees all of it at
 * once, so a call may be abandoned at any allocation.
 */
#ifndef STREAM_WIRE_DUMP_H
#define STREAM_WIRE_DUMP_H

#include "engine/engine.h"

/* Like realloc, but it does not return if it fails. */
typedef void *(*DumpRealloc) (void *block, size_t size);

typedef struct DumpString
{
	const char *bytes;
	size_t		len;
} DumpString;

typedef struct DumpConsumer
{
	DumpString	name;
	uint64_t	seen;			/* Unix ms, as all times */
	uint64_t	active;			/* 0: never */
} DumpConsumer;

#define DUMP_RELEASED	SIZE_MAX

/* A pending entry. */
typedef struct DumpRecord
{
	StreamId	id;
	uint64_t	time;
	uint64_t	deliveries;		/* at most INT64_MAX */
	size_t		owner;			/* index in DumpGroup.consumers, or DUMP_RELEASED */
} DumpRecord;

typedef struct DumpGroup
{
	DumpString	name;
	StreamId	cursor;
	int64_t		entries_read;	/* -1: unknown */
	DumpRecord *records;		/* in id order */
	size_t		nrecords;
	DumpConsumer *consumers;
	size_t		nconsumers;
} DumpGroup;

/* An idempotency key, and the entry that was added with it. */
typedef struct DumpPair
{
	DumpString	producer;
	DumpString	iid;
	StreamId	id;
} DumpPair;

typedef struct DumpInfo
{
	StreamId	last_id;
	StreamId	max_deleted_id;
	uint64_t	entries_added;
	DumpGroup  *groups;
	size_t		ngroups;
	uint64_t	idmp_duration;	/* seconds; 0, as the size: not in the payload */
	uint64_t	idmp_maxsize;
	DumpPair   *pairs;			/* by producer, then oldest first */
	size_t		npairs;
	uint64_t	iids_added;
	uint64_t	iids_duplicates;
} DumpInfo;

/* The type byte says which parts a payload has. */
#define DUMP_TYPE_BASIC			15
#define DUMP_TYPE_COUNTERS		19	/* entries added and read, first and deleted ids */
#define DUMP_TYPE_ACTIVE_TIME	21
#define DUMP_TYPE_IDMP			26
#define DUMP_TYPE_RELEASED		27	/* pending entries without an owner */

#define DUMP_FOOTER_BYTES		10	/* RDB version and checksum */

/* First bytes of numbers and strings. */
#define DUMP_NUMBER_14			0x40
#define DUMP_NUMBER_32			0x80
#define DUMP_NUMBER_64			0x81
#define DUMP_STRING_INT8		0xC0
#define DUMP_STRING_INT32		0xC2
#define DUMP_STRING_LZF			0xC3

/*
 * Up to Redis 8.6, a listpack element of one of three sizes has an extra 0 byte before its
 * backlen.  Returns that size if the element at p has it, else 0.
 */
extern size_t dump_padded_size(const uint8_t *p, const uint8_t *end);

typedef struct DumpBuffer
{
	uint8_t    *data;
	size_t		len;
	size_t		cap;
} DumpBuffer;

/* Room for `more` bytes after len; returns where they go. */
extern uint8_t *dump_reserve(DumpBuffer *b, size_t more, DumpRealloc alloc);

/* --- dump_read.c, dump_entries.c: reading trusts nothing --- */

typedef struct DumpCursor
{
	const uint8_t *p;
	const uint8_t *end;
} DumpCursor;

typedef struct DumpReader
{
	DumpInfo	info;			/* its strings may point into the payload */
	const char *error;			/* a sentence; NULL: none so far */

	/* private */
	DumpRealloc alloc;
	int			type;
	DumpCursor	in;
	uint64_t	nodes_left;
	uint64_t	entries_left;
	DumpBuffer	unpacked;		/* the current node, if it was compressed */
	DumpCursor	node;			/* its remaining entries */
	StreamId	master;
	DumpCursor	names;			/* of its master entry */
	int64_t		nnames;
	int64_t		live;			/* entries that it has yet to yield, by its own counts */
	int64_t		dead;
	StreamId	previous;
	DumpBuffer	fields;
	char		message[80];
} DumpReader;

/* Check the payload except for its entries, and fill in r->info.  False: see r->error. */
extern bool dump_open(DumpReader *r, const uint8_t *payload, size_t len, DumpRealloc alloc);

/*
 * The next entry; *fields is a canonical listpack, valid until the next call, or NULL if the step
 * met no live entry.  False: there are no more, or r->error is set.
 */
extern bool dump_next(DumpReader *r, StreamId *id, const uint8_t **fields);

/* For dump_entries.c.  After an error, numbers are 0 and strings are empty. */
extern bool dump_check(DumpReader *r, bool good, const char *error);
extern DumpString dump_get_string(DumpReader *r, DumpBuffer *buffer);

/* --- dump_write.c --- */

typedef struct DumpFormat
{
	int			type;
	int			rdb_version;
	bool		padded;			/* see dump_padded_size */
} DumpFormat;

/* What a Redis of this version reads, such as "7.0" or "7.2.4", or "valkey".  NULL: unknown. */
extern const DumpFormat *dump_format(const char *version);
extern const DumpFormat *dump_latest_format(void);

typedef struct DumpWriter
{
	DumpBuffer	out;			/* begins with the bytes that the caller has reserved */

	/* private */
	DumpRealloc alloc;
	const DumpFormat *format;
	size_t		start;
	uint32_t	nodes;
	uint64_t	length;
	StreamId	first_id;
	StreamId	master;
	DumpBuffer	node;
} DumpWriter;

extern void dump_begin(DumpWriter *w, const DumpFormat *format, size_t reserved, DumpRealloc alloc);

/* Ids must rise. */
extern void dump_add(DumpWriter *w, StreamId id, const uint8_t *fields);

/* Formats without released entries give them to the consumer DUMP_RELEASED_OWNER. */
#define DUMP_RELEASED_OWNER		"released"
extern void dump_finish(DumpWriter *w, const DumpInfo *info);

#endif							/* STREAM_WIRE_DUMP_H */
