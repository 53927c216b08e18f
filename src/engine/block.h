/*
 * block.h
 *	  A block: consecutive nodes in one segment row, stored field by field.
 *
 * A shape is a list of field names, and each entry has one.  A field has a value for each entry
 * whose shape includes it: a decimal number, or a code into the field's dictionary.  Each node can
 * be rebuilt alone, with the bytes that it had.  docs/internals/formats.md draws the format.
 *
 * A block is outside input.  Each function checks the part that it reads, and returns false if that
 * is malformed.  So a reader of one field pays only for that field, and whatever a function has
 * returned is valid.  Nothing here allocates.
 */
#ifndef STREAM_BLOCK_H
#define STREAM_BLOCK_H

#include "bytes.h"
#include "lz.h"
#include "node.h"

/* These belong to the format. */
#define BLOCK_MAGIC			UINT32_C(0xB10C0001)	/* no node begins with such a size */
#define BLOCK_BYTES			8080	/* such a row fills one page */
#define BLOCK_NODES			128
#define BLOCK_ENTRIES		8192
#define BLOCK_FIELDS		64
#define BLOCK_SHAPES		255
#define BLOCK_NODE_BYTES	(256 * 1024)	/* of all its nodes, and of all its dictionaries */
#define BLOCK_SCALE_MAX		18
#define BLOCK_GAP_MAX		(UINT64_C(1) << 48) /* places differ by less, so no sum overflows */
#define BLOCK_PADDING		8	/* zeros at the end, so that any number is read in one load */

/* The bytes after a node that may be read while it is encoded, or written while it is rebuilt. */
#define BLOCK_SLACK			128

static inline bool
is_block(const uint8_t *bytes, size_t size)
{
	return size >= 4 && get_num(bytes, 4) == BLOCK_MAGIC;
}

/* Integers of equal width, each a distance from the base. */
typedef struct BlockNumbers
{
	const uint8_t *bytes;
	uint64_t	base;
	uint64_t	mask;
	uint32_t	bits;
} BlockNumbers;

static inline uint64_t
block_number(const BlockNumbers *numbers, uint32_t i)
{
	uint32_t	bit = i * numbers->bits;

	return numbers->base + (get_u64(numbers->bytes + bit / 8) >> bit % 8 & numbers->mask);
}

typedef enum BlockKind
{
	BLOCK_FIXED,				/* decimals that have `scale` digits after the point */
	BLOCK_TRIMMED,				/* the same without trailing zeros, and then without the point */
	BLOCK_CODED,				/* codes into a dictionary */
	BLOCK_LISTED				/* the dictionary has each value in turn */
} BlockKind;

typedef struct BlockField
{
	const uint8_t *name;		/* a listpack element; no other field has it */
	uint32_t	name_bytes;
	BlockKind	kind;
	uint32_t	count;			/* of its values; can be 0 */
	int			scale;
	BlockNumbers values;		/* a decimal's digits, which are any int64; or unchecked codes */

	/* After block_dictionary, value i is the listpack element at text + offsets[i]. */
	uint32_t	nvalues;		/* they need not be distinct */
	uint8_t    *text;			/* followed by LZ_SLACK readable bytes */
	uint32_t   *offsets;		/* one more than nvalues */

	/* private */
	LzReader	lz;
	bool		compressed;
	size_t		room_at;
	uint32_t	checked;		/* this many values have their offsets */
	uint32_t	next;			/* the first value of NodeBlock.next_node */
} BlockField;

static inline bool
block_has_dictionary(const BlockField *field)
{
	return field->kind >= BLOCK_CODED;
}

typedef struct BlockNode
{
	StreamId	master;
	uint64_t	before;			/* its place, counted from that of the first node */
	uint64_t	bytes_before;
	uint32_t	first;			/* the number of its first entry in the block */
	uint32_t	entries;
	uint32_t	bytes;
	uint32_t	shape;			/* of its master entry */
} BlockNode;

/* An open block.  It points into the stored bytes. */
typedef struct NodeBlock
{
	uint32_t	entries;
	int			nnodes;
	int			nfields;
	int			nshapes;
	BlockNode	nodes[BLOCK_NODES];
	BlockField	fields[BLOCK_FIELDS];
	BlockNumbers shape;			/* of each entry; checked */
	uint64_t	has[BLOCK_SHAPES];	/* of each shape, a bit for each field */

	/* After block_open, the caller points `room` to this many bytes, aligned for uint32_t. */
	size_t		room_bytes;
	uint8_t    *room;

	/* private */
	const uint8_t *shapes[BLOCK_SHAPES];	/* a count, and that many field numbers */
	BlockNumbers first_ms;
	BlockNumbers first_seq;
	BlockNumbers ms;
	BlockNumbers seq;
	int			next_node;		/* it can be rebuilt without a search */
} NodeBlock;

/* --- block_read.c --- */

/* Checks all but the ids of entries, the codes and the dictionaries.  `id` is the row's. */
extern bool block_open(NodeBlock *b, const uint8_t *bytes, size_t size, StreamId id);

/* The number of the field with this name, or -1. */
extern int	block_find_field(const NodeBlock *b, const void *name, size_t len);

/* Writes the ids of a node's entries.  They rise, and stay below the next node. */
extern bool block_ids(const NodeBlock *b, int node, StreamId *ids);

/* For a field with a dictionary: makes its values readable, and writes its `count` codes. */
extern bool block_dictionary(NodeBlock *b, int field);
extern bool block_codes(const NodeBlock *b, int field, uint16_t *codes);

/* The elements of a dictionary in one run, unchecked, for a search.  NULL if it is malformed. */
extern const uint8_t *block_dictionary_bytes(NodeBlock *b, int field, size_t *size);

/* Writes a decimal of this field as a listpack element, and returns its size. */
#define BLOCK_DECIMAL_ROOM	32
extern size_t block_decimal_element(uint8_t *p, int64_t digits, int scale, bool trimmed);

/* False only if this field of decimals has no value that is that element. */
extern bool block_may_have_decimal(const BlockField *field, const uint8_t *element);

/* Rebuilds a node, in its bytes and BLOCK_SLACK.  Taking them in order is cheapest. */
extern bool block_node(NodeBlock *b, int node, uint8_t *lp);

/* Checks all that block_open has not.  lp has room for any node, as above. */
extern bool block_validate(NodeBlock *b, uint8_t *lp);

/* --- block_write.c --- */

/* A valid node, followed by BLOCK_SLACK readable bytes, and its place. */
typedef struct BlockInput
{
	StreamId	master;
	uint64_t	before;
	uint64_t	bytes_before;
	const uint8_t *lp;
} BlockInput;

typedef struct BlockOutput
{
	int			nnodes;			/* the first so many are in it */
	const uint8_t *bytes;		/* in the work area */
	size_t		size;			/* above BLOCK_BYTES, it only tells how many nodes would fit */
} BlockOutput;

/* The size of the work area for these nodes.  It must be aligned like malloc's memory. */
extern size_t block_work_bytes(const BlockInput *nodes, int n);

/*
 * Encodes the nodes up to the first that exceeds a limit of the format, has dead entries or a
 * repeated name, or does not follow its predecessor.
 */
extern BlockOutput block_encode(const BlockInput *nodes, int n, void *work);

/*
 * Is the output a valid block that gives back these nodes and their places, byte for byte?  It uses
 * the same work area, and leaves the output alone.
 */
extern bool block_verify(const BlockOutput *out, const BlockInput *nodes, void *work);

#endif							/* STREAM_BLOCK_H */
