/*
 * scan_key_model.h
 *	  Nodes made of known spellings, and what a scan key must say about them.
 */
#ifndef STREAM_SCAN_KEY_MODEL_H
#define STREAM_SCAN_KEY_MODEL_H

#include <stdlib.h>

#include "scan_key.h"

#define MODEL_NODE_MAX	8192
#define MODEL_CHOICES	4
#define LONG_TEXT		"a text of more than sixty-three bytes, which has the longer encoding"

typedef struct KeyCase
{
	ScanKeyKind kind;
	const char *values[MODEL_CHOICES];	/* of a key on the field "f" */
	const char *matches[MODEL_CHOICES]; /* stored values that it must not rule out */
	const char *others[MODEL_CHOICES];	/* and those that it must */
} KeyCase;

static const KeyCase key_cases[] = {
	{SCAN_KEY_TEXT, {"ada", "7", LONG_TEXT}, {"ada", "ada ", "7", LONG_TEXT},
	{"Ada", "", "07", LONG_TEXT "!"}},
	{SCAN_KEY_INTEGER, {"42", "-5000", "9000000000", "0"}, {"042", "-5000", "9000000000", "0"},
	{"41", "5000", "-1", "9000000001"}},
	{SCAN_KEY_UUID, {"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"},
	{"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11",
	"{a0eebc99-9c0b4ef8-bb6d6bb9bd380a11}", "a0ee-bc99-9c0b-4ef8bb6d6bb9bd38-0a11"},
	{"b0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a12",
	"00000000-0000-0000-0000-000000000000", "A0EEBC98-9C0B-4EF8-BB6D-6BB9BD380A11"}},
	{SCAN_KEY_JSON_TEXT, {"ada"}, {"ada", "[\"ada\"]", "[\"\\u0061da\"]", "{\"a\":\"ada\"}"},
	{"da", "[\"aba\"]", "7", LONG_TEXT}},
	{SCAN_KEY_JSON_NUMBER, {"42"}, {"42", "42.0", "4.2e1", "[1,4.2E1]"},
	{"420", "[4.2]", "[\"3e5\", \"ab-3e5\"]", "true"}},
};

#define KEY_CASES	(sizeof(key_cases) / sizeof(key_cases[0]))

/* The caller frees the key. */
static FieldScanKey *
model_key(const KeyCase *c)
{
	JsonSpan	values[MODEL_CHOICES];
	size_t		n = 0;
	FieldScanKey *key;

	for (; n < MODEL_CHOICES && c->values[n] != NULL; n++)
		values[n] = (JsonSpan) {c->values[n], strlen(c->values[n])};
	key = malloc(scan_key_size(n));
	if (!scan_key_init(key, c->kind, (JsonSpan) {"f", 1}, values, n))
		abort();
	return key;
}

/* Fills in a node with the choices of below(n), and returns whether one of its entries matches. */
static bool
model_node(uint8_t *node, const KeyCase *c, uint64_t (*below) (uint64_t n))
{
	static const char *const layouts[][4] = {
		{"f"}, {"g"}, {"g", "f", "7"}, {"f", "g", "$json"}, {"$json", "f"}, {"$json"}
	};
	uint64_t	usual = below(6);
	uint64_t	entries = 1 + below(8);
	bool		found = false;

	for (uint64_t i = 0; i < entries; i++)
	{
		uint8_t		fields[512];

		lp_init(fields);
		for (const char *const *name = layouts[below(3) ? usual : below(6)]; *name; name++)
		{
			bool		matches = below(8) == 1;
			const char *value = (matches ? c->matches : c->others)[below(MODEL_CHOICES)];

			if (**name == '$')
				value = matches ? "[\"ada\"]" : "{}";
			found |= matches && (**name == 'f' || (**name == '$' && c->kind == SCAN_KEY_JSON_TEXT));
			lp_append(fields, *name, strlen(*name));
			lp_append(fields, value, strlen(value));
		}
		if (i == 0)
			node_create(node, fields);
		else
			node_append(node, (StreamId) {1, 5}, (StreamId) {1 + i * i * 100, i}, fields);
	}
	return found;
}

#endif							/* STREAM_SCAN_KEY_MODEL_H */
