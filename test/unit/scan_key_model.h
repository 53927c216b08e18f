/*
 * scan_key_model.h
 *	  Nodes made of known spellings, and what a scan key must say about them.
 */
#ifndef STREAM_SCAN_KEY_MODEL_H
#define STREAM_SCAN_KEY_MODEL_H

#include <math.h>
#include <stdlib.h>

#include "scan_key.h"

#define MODEL_NODE_MAX	8192
#define MODEL_ENTRIES	8
#define MODEL_CHOICES	4
#define MODEL_MASTER	((StreamId) {1, 5})
#define NO_RANGE		{0, 0, 0}
#define LONG_TEXT		"a text of more than sixty-three bytes, which has the longer encoding"

typedef struct KeyCase
{
	ScanKeyKind kind;
	const char *values[MODEL_CHOICES];	/* of a key on the field "f" */
	const char *matches[MODEL_CHOICES]; /* stored values that it must not rule out */
	const char *others[MODEL_CHOICES];	/* and those that it must */
	NumberRange range;			/* instead of the values */
} KeyCase;

static const KeyCase key_cases[] = {
	{SCAN_KEY_TEXT, {"ada", "7", LONG_TEXT}, {"ada", "ada ", "7", LONG_TEXT},
	{"Ada", "", "07", LONG_TEXT "!"}, NO_RANGE},
	{SCAN_KEY_INTEGER, {"42", "-5000", "9000000000", "0"}, {"042", "-5000", "9000000000", "0"},
	{"41", "5000", "-1", "9000000001"}, NO_RANGE},
	{SCAN_KEY_UUID, {"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"},
	{"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11",
	"{a0eebc99-9c0b4ef8-bb6d6bb9bd380a11}", "a0ee-bc99-9c0b-4ef8bb6d6bb9bd38-0a11"},
	{"b0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a12",
	"00000000-0000-0000-0000-000000000000", "A0EEBC98-9C0B-4EF8-BB6D-6BB9BD380A11"}, NO_RANGE},
	{SCAN_KEY_JSON_TEXT, {"ada"}, {"ada", "[\"ada\"]", "[\"\\u0061da\"]", "{\"a\":\"ada\"}"},
	{"da", "[\"aba\"]", "7", LONG_TEXT}, NO_RANGE},
	{SCAN_KEY_JSON_NUMBER, {"42"}, {"42", "42.0", "4.2e1", "[1,4.2E1]"},
	{"420", "[4.2]", "[\"3e5\", \"ab-3e5\"]", "true"}, NO_RANGE},
	{SCAN_KEY_RANGE, {NULL}, {"-2.5", "42", "42.00", "-.5"}, {"-2.51", "43", "42.01", "-3"},
	{-2.5, 42, 2}},
	{SCAN_KEY_RANGE, {NULL}, {"42.004", "4300e-2", "NaN", "Infinity"},
	{"-9223372036854775808", "70000", "999999999999.99", "0043.0"}, {-2.5, 42, 2}},
	{SCAN_KEY_RANGE, {NULL}, {"", "-", "77.", "7.7.7"}, {"77.7", "-7.7", "0", ".0"}, {1, 2, 9}},
	{SCAN_KEY_RANGE, {NULL}, {"0.1", "0.3", "0.30000000000001", LONG_TEXT},
	{"0.0999999999999", ".30000000000001", "-0.1", "1"}, {0.1, 0.3, 99}},
	{SCAN_KEY_RANGE, {NULL}, {"9007199254740993", "9223372036854775807", "7.0", "07"},
	{"9007199254740991", "7", "-1", "0"}, {9007199254740992.0, NAN, 0}},
};

#define KEY_CASES	(sizeof(key_cases) / sizeof(key_cases[0]))

/* The caller frees the key. */
static FieldScanKey *
model_key(const KeyCase *c)
{
	JsonSpan	name = {"f", 1};
	JsonSpan	values[MODEL_CHOICES];
	size_t		n = 0;
	FieldScanKey *key;

	for (; n < MODEL_CHOICES && c->values[n] != NULL; n++)
		values[n] = (JsonSpan) {c->values[n], strlen(c->values[n])};
	key = malloc(scan_key_size(n));
	if (c->kind == SCAN_KEY_RANGE ? !scan_key_init_range(key, name, c->range)
		: !scan_key_init(key, c->kind, name, values, n))
		abort();
	return key;
}

/*
 * Fills in a node with the choices of below(n), and returns a bit for each entry that matches.  An
 * entry's sequence number is its index plus that of the master.
 */
static unsigned
model_node(uint8_t *node, const KeyCase *c, uint64_t (*below) (uint64_t n))
{
	static const char *const layouts[][4] = {
		{"f"}, {"g"}, {"g", "f", "7"}, {"f", "g", "$json"}, {"$json", "f"}, {"$json"}
	};
	uint64_t	usual = below(6);
	uint64_t	entries = 1 + below(MODEL_ENTRIES);
	uint64_t	rarity = 2 + below(8);
	unsigned	found = 0;

	for (uint64_t i = 0; i < entries; i++)
	{
		StreamId	id = {MODEL_MASTER.ms + i * i * 100, MODEL_MASTER.seq + i};
		uint8_t		fields[512];

		lp_init(fields);
		for (const char *const *name = layouts[below(3) ? usual : below(6)]; *name; name++)
		{
			bool		matches = below(rarity) == 1;
			const char *value = (matches ? c->matches : c->others)[below(MODEL_CHOICES)];

			if (**name == '$')
				value = matches ? "[\"ada\"]" : "{}";
			if (matches && (**name == 'f' || (**name == '$' && c->kind == SCAN_KEY_JSON_TEXT)))
				found |= 1u << i;
			lp_append(fields, *name, strlen(*name));
			lp_append(fields, value, strlen(value));
		}
		if (i == 0)
			node_create(node, fields);
		else
			node_append(node, MODEL_MASTER, id, fields);
	}
	return found;
}

/* Does `pruned` have exactly the node's entries whose bits are set, in both directions? */
static bool
has_exactly(const uint8_t *pruned, const uint8_t *node, unsigned matching)
{
	for (int reverse = 0; reverse <= 1; reverse++)
	{
		NodeIter	all;
		NodeIter	rest;
		NodeEntry	e;
		NodeEntry	kept;

		node_iter(&all, node, MODEL_MASTER, reverse, true);
		node_iter(&rest, pruned, MODEL_MASTER, reverse, true);
		while (node_next(&all, &e))
		{
			if ((matching >> (e.id.seq - MODEL_MASTER.seq) & 1) != 0 &&
				(!node_next(&rest, &kept) || kept.end - kept.at != e.end - e.at ||
				 memcmp(kept.at, e.at, e.end - e.at) != 0))
				return false;
		}
		if (node_next(&rest, &kept))
			return false;
	}
	return lp_check_frame(pruned, node_bytes(pruned)) && node_live(pruned) == node_live(node);
}

/* Does the key reject the node if no entry matches, and otherwise prune it to those that do? */
static bool
model_agrees(const FieldScanKey *key, const uint8_t *node, unsigned matching)
{
	uint8_t    *copy = memcpy(malloc(node_bytes(node)), node, node_bytes(node));
	bool		agrees = scan_key_rejects(key, copy) == (matching == 0) &&
		scan_key_prune(key, copy) == (matching == 0) &&
		has_exactly(copy, node, matching != 0 ? matching : ~0u);

	free(copy);
	return agrees;
}

#endif							/* STREAM_SCAN_KEY_MODEL_H */
