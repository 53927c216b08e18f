/*
 * fuzz_block.c
 *	  The readers of blocks on any bytes, and the encoder on any nodes.
 *
 * Input: a byte of options, then one of: a block without its magic number and padding; compressed
 * bytes; or entries to encode, and then bytes of their block to change.
 */
#include "block_model.h"

extern int	LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define NODES		6
#define NODE_ROOM	(64 * 1024)

#define MUST(cond) \
	do { if (!(cond)) abort(); } while (0)

typedef struct Input
{
	const uint8_t *p;
	const uint8_t *end;
} Input;

static uint8_t
next_byte(Input *in)
{
	return in->p < in->end ? *in->p++ : 0;
}

static uint64_t
next_number(Input *in)
{
	uint8_t		first = next_byte(in);

	return first < 200 ? first % 4u : (uint64_t) next_byte(in) << (first - 200);
}

/* Up to four pairs.  Values tend to be numbers, or to repeat themselves. */
static void
next_fields(Input *in, uint8_t *fields)
{
	uint8_t		names = next_byte(in);

	lp_init(fields);
	for (int i = 0; i <= names % 4; i++)
	{
		uint8_t		kind = next_byte(in);
		size_t		len = kind % 32u;
		char		value[96] = {(char) ('a' + (names / 4 + i * (names / 32 + 1)) % 8)};

		lp_append(fields, value, 1);
		for (size_t k = 0; k < len; k++)
			value[k] = kind & 64 ? "0123456789.-0000"[next_byte(in) % 16] : (char) next_byte(in);
		for (size_t k = len; kind & 128 && k < 3 * len; k++)
			value[k] = value[k - len];
		lp_append(fields, value, kind & 128 ? 3 * len : len);
	}
}

static BlockInput
next_node(Input *in, StreamId *id, BlockInput place)
{
	static uint8_t node[NODE_ROOM];
	uint8_t		fields[512];

	id->ms++;
	place.master = *id;
	next_fields(in, fields);
	node_create(node, fields);
	for (int n = next_byte(in) % 32; n > 0; n--)
	{
		uint64_t	ms = next_number(in) >> 8;

		*id = (StreamId) {id->ms + ms, (ms == 0 ? id->seq + 1 : 0) + (next_number(in) >> 8)};
		next_fields(in, fields);
		node_append(node, place.master, *id, fields);
	}
	place.lp = memcpy(calloc(1, node_bytes(node) + BLOCK_SLACK), node, node_bytes(node));
	return place;
}

static void
change_bytes(Input *in, const BlockOutput *out, StreamId id)
{
	uint8_t		bytes[BLOCK_BYTES];
	bool		valid;

	MUST(block_misread(out->bytes, out->size, id, &valid) == NULL && valid);
	memcpy(bytes, out->bytes, out->size);
	while (in->p < in->end)
	{
		size_t		at = (size_t) next_byte(in) << 8;

		at = (at | next_byte(in)) % out->size;
		bytes[at] = next_byte(in);
	}
	MUST(block_misread(bytes, out->size, id, &valid) == NULL);
}

static void
run_encoder(Input *in, int n)
{
	BlockInput	nodes[NODES];
	BlockInput	place = {0};
	StreamId	id = {next_number(in), 0};
	BlockOutput out;
	void	   *work;

	for (int k = 0; k < n; k++)
	{
		nodes[k] = next_node(in, &id, place);
		place.before += node_live(nodes[k].lp) + next_number(in);
		place.bytes_before += node_bytes(nodes[k].lp) + next_number(in);
	}
	work = malloc(block_work_bytes(nodes, n));
	out = block_encode(nodes, n, work);
	if (out.nnodes > 0 && out.size <= BLOCK_BYTES)
	{
		MUST(block_verify(&out, nodes, work));
		change_bytes(in, &out, nodes[0].master);
	}
	free(work);
	for (int k = 0; k < n; k++)
		free((void *) nodes[k].lp);
}

static void
run_decoder(Input *in)
{
	StreamId	id = {next_number(in), 0};
	size_t		size;
	uint8_t    *bytes;
	bool		valid;

	id.seq = 0 - next_number(in);
	size = (size_t) (in->end - in->p);
	bytes = calloc(1, 4 + size + BLOCK_PADDING);
	memcpy(put_num(bytes, BLOCK_MAGIC, 4), in->p, size);
	MUST(block_misread(bytes, 4 + size + BLOCK_PADDING, id, &valid) == NULL);
	free(bytes);
}

static void
run_lz(Input *in)
{
	size_t		size = 1 + 4u * next_byte(in);
	LzReader	r = {in->p, in->end, malloc(size + LZ_SLACK), size, 0};

	if (lz_unpack(&r, size / 2) && lz_unpack(&r, size))
		MUST(r.done == size);
	free(r.out);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	Input		in = {data, data + size};
	uint8_t		options = next_byte(&in) % (NODES + 2);

	if (options == 0)
		run_decoder(&in);
	else if (options <= NODES)
		run_encoder(&in, options);
	else
		run_lz(&in);
	return 0;
}
