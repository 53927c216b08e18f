/*
 * fuzz_scan_key.c
 *	  A scan key reads and prunes only within a node, even if just its frame is valid.
 *
 * The input chooses a key and a sound node, whose matching entries are known.  Its rest cuts the
 * node short and changes its bytes.  The whole input is also tried as a node's contents.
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

/* The copy has the exact size, so that the sanitizer sees any access beyond it. */
static void
try_contents(const FieldScanKey *key, const uint8_t *contents, size_t size)
{
	uint8_t    *node = malloc(size + LP_EMPTY_SIZE);
	bool		rejects;

	lp_set_header(node, size + LP_EMPTY_SIZE, LP_COUNT_UNKNOWN);
	memcpy(lp_first(node), contents, size);
	lp_first(node)[size] = LP_EOF;
	rejects = scan_key_rejects(key, node);
	if (scan_key_prune(key, node) != rejects || node_bytes(node) > size + LP_EMPTY_SIZE ||
		!lp_check_frame(node, node_bytes(node)))
		abort();

	/* A scan passes the pruned node to its next key.  What has stayed must stay again. */
	size = node_bytes(node);
	if (scan_key_prune(key, node) != rejects || node_bytes(node) != size)
		abort();
	free(node);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	uint8_t		node[MODEL_NODE_MAX];
	const KeyCase *c;
	FieldScanKey *key;
	size_t		bytes;

	input = data;
	input_end = data + size;
	c = &key_cases[input_below(KEY_CASES)];
	key = model_key(c);
	if (!model_agrees(key, node, model_node(node, c, input_below)))
		abort();

	bytes = node_bytes(node) - LP_EMPTY_SIZE;
	bytes -= input_below(bytes);
	while (input < input_end)
	{
		size_t		at = input_below(bytes);

		lp_first(node)[at] = (uint8_t) input_below(256);
	}
	try_contents(key, lp_first(node), bytes);
	try_contents(key, data, size);
	free(key);
	return 0;
}
