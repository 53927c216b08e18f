/*
 * block_model.h
 *	  What must hold of any bytes that are offered as a block.  For the unit test and the fuzzer.
 *
 * The model of a block is its nodes, as node.c reads them.  Reading by field must agree with that.
 * Each buffer has exactly the promised size, so that the sanitizers see an overrun.
 */
#ifndef STREAM_BLOCK_MODEL_H
#define STREAM_BLOCK_MODEL_H

#include <stdlib.h>

#include "block.h"

/* A block that is read field by field. */
typedef struct Columns
{
	uint16_t   *codes[BLOCK_FIELDS];
	uint32_t	used[BLOCK_FIELDS];
	StreamId   *ids;
	bool		sound;
} Columns;

static void
columns_read(Columns *c, NodeBlock *b)
{
	*c = (Columns) {.ids = malloc(b->entries * sizeof(StreamId)), .sound = true};
	for (int k = 0; k < b->nnodes; k++)
		c->sound &= block_ids(b, k, c->ids + b->nodes[k].first);
	for (int f = 0; f < b->nfields; f++)
		if (block_has_dictionary(&b->fields[f]))
		{
			c->codes[f] = malloc(b->fields[f].count * sizeof(uint16_t));
			c->sound &= block_codes(b, f, c->codes[f]) && block_dictionary(b, f);
		}
}

static bool
contains_bytes(const uint8_t *bytes, size_t size, const uint8_t *part, size_t n)
{
	for (size_t at = 0; at + n <= size; at++)
		if (bytes[at] == *part && memcmp(bytes + at, part, n) == 0)
			return true;
	return false;
}

/* Is the element the field's next value, and would a search find it? */
static bool
is_next_value(Columns *c, NodeBlock *b, int f, const uint8_t *value)
{
	const BlockField *field = &b->fields[f];
	uint32_t	i = c->used[f]++;
	size_t		n = lp_elem_bytes(value);
	bool		searches = i < 2 || i + 1 == field->count;
	uint8_t		number[BLOCK_DECIMAL_ROOM];
	const uint8_t *all;
	size_t		size;

	if (i >= field->count)
		return false;
	if (!block_has_dictionary(field))
		return block_decimal_element(number, (int64_t) block_number(&field->values, i),
									 field->scale, field->kind == BLOCK_TRIMMED) == n &&
			memcmp(number, value, n) == 0 && (!searches || block_may_have_decimal(field, value));
	i = c->codes[f][i];
	all = block_dictionary_bytes(b, f, &size);
	return field->offsets[i + 1] - field->offsets[i] == n &&
		memcmp(&field->text[field->offsets[i]], value, n) == 0 &&
		(!searches || contains_bytes(all, size, value, n));
}

static const char *
compare_node(Columns *c, NodeBlock *b, int k, const uint8_t *lp)
{
	uint32_t	entry = b->nodes[k].first;
	NodeIter	it;
	NodeEntry	e;

	for (node_iter(&it, lp, b->nodes[k].master, false, false); node_next(&it, &e); entry++)
	{
		const uint8_t *name = e.names;
		const uint8_t *value = e.values;
		uint64_t	has = 0;

		if (sid_cmp(e.id, c->ids[entry]) != 0 ||
			(entry > 0 && sid_cmp(c->ids[entry - 1], e.id) >= 0))
			return "the ids differ, or do not rise";
		for (uint32_t i = 0; i < e.nfields; i++)
		{
			LpValue		spelled;
			int			f;

			lp_get(name, &spelled);
			f = block_find_field(b, spelled.str, spelled.len);
			if (f < 0 || !is_next_value(c, b, f, value))
				return "a value differs";
			has |= UINT64_C(1) << f;
			name = e.same_fields ? lp_next(name) : lp_next(value);
			value = e.same_fields ? lp_next(value) : i + 1 < e.nfields ? lp_next(name) : NULL;
		}
		if (has != b->has[block_number(&b->shape, entry)])
			return "a shape differs";
	}
	return NULL;
}

/* The nodes are taken from a second copy, newest first, which has unpacked nothing in advance. */
static const char *
compare_nodes(Columns *c, NodeBlock *b, NodeBlock *lazy, bool *valid)
{
	uint8_t    *nodes[BLOCK_NODES] = {0};
	const char *problem = NULL;
	bool		rebuilt = true;
	uint32_t	largest = 0;
	uint8_t    *scratch;

	for (int k = b->nnodes - 1; k >= 0; k--)
	{
		const BlockNode *node = &b->nodes[k];

		nodes[k] = malloc(node->bytes + BLOCK_SLACK);
		largest = node->bytes > largest ? node->bytes : largest;
		if (!block_node(lazy, k, nodes[k]))
			rebuilt = false;
		else if (!node_validate(nodes[k], node->bytes, node->master) ||
				 node_live(nodes[k]) != node->entries)
			problem = "a rebuilt node is not valid";
	}
	scratch = malloc(largest + BLOCK_SLACK);
	*valid = block_validate(lazy, scratch);
	free(scratch);
	if (problem == NULL && *valid != (rebuilt && c->sound))
		problem = "the validator disagrees with the readers";
	for (int k = 0; k < b->nnodes; k++)
	{
		if (problem == NULL && *valid)
			problem = compare_node(c, b, k, nodes[k]);
		free(nodes[k]);
	}
	for (int f = 0; problem == NULL && *valid && f < b->nfields; f++)
		if (c->used[f] != b->fields[f].count)
			problem = "a field has values left over";
	return problem;
}

/* Returns NULL, or what is wrong with the codec.  *valid tells whether the bytes are a block. */
static const char *
block_misread(const uint8_t *data, size_t size, StreamId id, bool *valid)
{
	uint8_t    *bytes = memcpy(malloc(size + (size == 0)), data, size);
	NodeBlock  *b = malloc(2 * sizeof(NodeBlock));
	const char *problem = NULL;
	Columns		c;

	*valid = false;
	if (block_open(b, bytes, size, id) && block_open(b + 1, bytes, size, id))
	{
		b[0].room = malloc(b->room_bytes);
		b[1].room = malloc(b->room_bytes);
		columns_read(&c, b);
		problem = compare_nodes(&c, b, b + 1, valid);
		for (int f = 0; f < b->nfields; f++)
			free(c.codes[f]);
		free(c.ids);
		free(b[0].room);
		free(b[1].room);
	}
	free(b);
	free(bytes);
	return problem;
}

#endif							/* STREAM_BLOCK_MODEL_H */
