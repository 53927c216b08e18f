/*
 * test_scan_key.c
 *	  A scan key rejects exactly the nodes without a match, and is refused where it cannot know.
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

int
main(void)
{
	unit_begin("scan_key");
	for (const KeyCase *c = key_cases; c < key_cases + KEY_CASES; c++)
	{
		FieldScanKey *key = model_key(c);

		for (int i = unit_scale(2000); i > 0; i--)
		{
			uint8_t		node[MODEL_NODE_MAX];
			bool		has_match = model_node(node, c, unit_below);

			CHECK_EQ(scan_key_rejects(key, node), !has_match);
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
