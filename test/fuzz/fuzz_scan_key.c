/*
 * fuzz_scan_key.c
 *	  The walk of a scan key stays within a node of which only the frame is valid.
 *
 * The input chooses a key and a sound node, whose answer is known.  Its rest cuts the node short
 * and changes its bytes.  The whole input is also tried as a node's contents.
 */
#include "scan_key_model.h"

extern int	LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const uint8_t *input;
static const uint8_t *input_end;

static uint64_t
input_below(uint64_t n)
{
	uint64_t	value = 0;

	for (uint64_t range = 1; range < n && input < input_end; range <<= 8)
		value = value << 8 | *input++;
	return value % n;
}

/* The copy has the exact size, so that the sanitizer sees any read beyond it. */
static bool
rejects_contents(const FieldScanKey *key, const uint8_t *contents, size_t size)
{
	uint8_t    *node = malloc(size + LP_EMPTY_SIZE);
	bool		rejects;

	lp_set_header(node, size + LP_EMPTY_SIZE, LP_COUNT_UNKNOWN);
	memcpy(lp_first(node), contents, size);
	lp_first(node)[size] = LP_EOF;
	rejects = scan_key_rejects(key, node);
	free(node);
	return rejects;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	uint8_t		node[MODEL_NODE_MAX];
	const KeyCase *c;
	FieldScanKey *key;
	bool		has_match;
	size_t		bytes;

	input = data;
	input_end = data + size;
	c = &key_cases[input_below(KEY_CASES)];
	key = model_key(c);
	has_match = model_node(node, c, input_below);
	bytes = node_bytes(node) - LP_EMPTY_SIZE;
	if (rejects_contents(key, lp_first(node), bytes) == has_match)
		abort();

	bytes -= input_below(bytes);
	while (input < input_end)
	{
		size_t		at = input_below(bytes);

		lp_first(node)[at] = (uint8_t) input_below(256);
	}
	(void) rejects_contents(key, lp_first(node), bytes);
	(void) rejects_contents(key, data, size);
	free(key);
	return 0;
}
