/*
 * test_scan_key.c
 *	  A scan key rejects exactly the entries without a match, and is refused where it cannot know.
 */
#include "scan_key_model.h"
#include "unit.h"

static bool
is_usable(ScanKeyKind kind, const char *name, const char *value, size_t times)
{
	JsonSpan	values[] = {{value, strlen(value)}, {value, strlen(value)}};
	FieldScanKey *key = malloc(scan_key_size(times));
	bool		usable = scan_key_init(key, kind, (JsonSpan) {name, strlen(name)}, values, times);

	free(key);
	return usable;
}

/* Appends an entry that has the field "f" this many times, with the given value last. */
static void
add_entry(uint8_t *node, uint64_t index, int nfields, const char *value)
{
	uint8_t		fields[2048];

	lp_init(fields);
	for (int i = 1; i <= nfields; i++)
	{
		lp_append(fields, "f", 1);
		lp_append(fields, i < nfields ? "0" : value, i < nfields ? 1 : strlen(value));
	}
	if (index == 0)
		node_create(node, fields);
	else
		node_append(node, MODEL_MASTER, (StreamId) {MODEL_MASTER.ms, MODEL_MASTER.seq + index},
					fields);
}

static void
test_layouts(FieldScanKey *key)
{
	uint8_t		node[MODEL_NODE_MAX];

	CHECK(scan_key_init_range(key, (JsonSpan) {"f", 1}, (NumberRange) {5, 7, 0}));

	/* Of repeated names, the last counts, both among the master's and among an entry's own. */
	add_entry(node, 0, 2, "8");
	add_entry(node, 1, 2, "6");
	add_entry(node, 2, 3, "8");
	add_entry(node, 3, 3, "6");
	CHECK(model_agrees(key, node, 0x0A));

	/* The walk gives up at an entry with too many fields, and keeps it and all later ones. */
	add_entry(node, 4, 1, "8");
	add_entry(node, 5, 128, "8");
	add_entry(node, 6, 1, "8");
	CHECK(model_agrees(key, node, 0x6A));
	add_entry(node, 0, 128, "8");
	add_entry(node, 1, 1, "8");
	CHECK(model_agrees(key, node, 0x03));
}

static void
test_intersection(FieldScanKey *key)
{
	static const char *const values[] = {"4", "5", "7", "8", "8.5", "8.55"};
	JsonSpan	name = {"f", 1};
	NumberRange none = {1, 0, 0};
	uint8_t		node[MODEL_NODE_MAX];

	for (size_t i = 0; i < sizeof(values) / sizeof(values[0]); i++)
		add_entry(node, i, 1, values[i]);
	CHECK(scan_key_init_range(key, name, (NumberRange) {5, INFINITY, 9}));
	CHECK(model_agrees(key, node, 0x3E));
	CHECK(scan_key_intersect(key, name, (NumberRange) {-INFINITY, 7, 1}));
	CHECK(scan_key_intersect(key, name, (NumberRange) {NAN, NAN, 9}));
	CHECK(!scan_key_intersect(key, (JsonSpan) {"g", 1}, none));
	CHECK(!scan_key_intersect(key, (JsonSpan) {"ff", 2}, none));
	CHECK(model_agrees(key, node, 0x26));
	CHECK(scan_key_init(key, SCAN_KEY_INTEGER, name, &(JsonSpan) {"5", 1}, 1));
	CHECK(!scan_key_intersect(key, name, none));
	CHECK(!scan_key_init_range(key, (JsonSpan) {"$json", 5}, none));
}

static void
test_alternative(FieldScanKey *key)
{
	FieldScanKey *other = malloc(scan_key_size(1));
	JsonSpan	name = {"f", 1};
	uint8_t		node[MODEL_NODE_MAX];
	uint8_t		before[MODEL_NODE_MAX];

	CHECK(scan_key_init(key, SCAN_KEY_TEXT, name, &(JsonSpan) {"5", 1}, 1));
	CHECK(scan_key_init(other, SCAN_KEY_TEXT, name, &(JsonSpan) {"6", 1}, 1));
	scan_key_set_alternative(key, other);
	add_entry(node, 0, 1, "4");
	CHECK(scan_key_rejects(key, node) && scan_key_prune(key, node));
	add_entry(node, 0, 1, "5");
	CHECK(!scan_key_rejects(key, node));
	add_entry(node, 0, 1, "4");
	add_entry(node, 1, 1, "6");
	memcpy(before, node, node_bytes(node));
	CHECK(!scan_key_rejects(key, node) && !scan_key_prune(key, node));
	CHECK(memcmp(before, node, node_bytes(before)) == 0);
	free(other);
}

/* Does the key reject the node in a block of its own exactly if it does so outside? */
static bool
block_agrees(const FieldScanKey *key, const uint8_t *node)
{
	static NodeBlock block;
	BlockInput	input = {MODEL_MASTER, 0, 0, node};
	void	   *work = malloc(block_work_bytes(&input, 1));
	BlockOutput out = block_encode(&input, 1, work);
	bool		rejected[BLOCK_NODES] = {0};

	CHECK(out.nnodes == 1 && block_open(&block, out.bytes, out.size, MODEL_MASTER));
	block.room = malloc(block.room_bytes + 1);
	scan_key_reject_nodes(key, &block, rejected);
	free(block.room);
	free(work);
	return rejected[0] == scan_key_rejects(key, node);
}

int
main(void)
{
	FieldScanKey *range = malloc(scan_key_size(1));

	unit_begin("scan_key");
	test_layouts(range);
	test_intersection(range);
	test_alternative(range);
	free(range);
	for (const KeyCase *c = key_cases; c < key_cases + KEY_CASES; c++)
	{
		FieldScanKey *key = model_key(c);

		for (int i = unit_scale(2000); i > 0; i--)
		{
			uint8_t		node[MODEL_NODE_MAX];
			unsigned	matching = model_node(node, c, unit_below);

			CHECK(model_agrees(key, node, matching));
			CHECK(block_agrees(key, node));
		}
		free(key);
	}
	CHECK(is_usable(SCAN_KEY_TEXT, "", "", 2));
	CHECK(!is_usable(SCAN_KEY_TEXT, "f", "a", 0));
	CHECK(!is_usable(SCAN_KEY_TEXT, "$json", "a", 1));
	CHECK(!is_usable(SCAN_KEY_TEXT, "f", "a ", 1));
	CHECK(!is_usable(SCAN_KEY_TEXT, "f", "\\xff", 1));
	CHECK(!is_usable(SCAN_KEY_INTEGER, "f", "12.5", 1));
	CHECK(!is_usable(SCAN_KEY_INTEGER, "f", "9223372036854775808", 1));
	CHECK(!is_usable(SCAN_KEY_JSON_TEXT, "f", "a", 2));
	return unit_end();
}
