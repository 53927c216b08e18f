/*
 * rax_walk.c
 *	  Visiting all keys of a radix tree.  Recursion is at most one level per byte of a key.
 */
#include "rax_walk.h"

#include "rax_int.h"

typedef struct Visit
{
	const Arena *a;
	RaxVisitor	visit;
	void	   *arg;
	uint8_t		key[RAX_KEY_MAX];
} Visit;

/* The first `len` bytes of v->key lead to the node. */
static void
visit_node(Visit *v, const RaxNode *n, size_t len)
{
	bool		run = (n->flags & NODE_RUN) != 0;
	size_t		below = len + (run ? n->size : 1);

	if (n->flags & NODE_KEY)
		v->visit(v->arg, v->key, len, *value_of(n));
	for (unsigned i = 0; i < link_count(n); i++)
	{
		Ref			ref = get_link(n, i);

		if (run)
			memcpy(v->key + len, n->bytes, n->size);
		else
			v->key[len] = n->bytes[i];
		if (ref.leaf)
			v->visit(v->arg, v->key, below, ref.to);
		else
			visit_node(v, node_at(v->a, ref.to), below);
	}
}

void
rax_each(const Arena *a, const Rax *r, RaxVisitor visit, void *arg)
{
	Visit		v = {.a = a, .visit = visit, .arg = arg};

	if (r->root != 0)
		visit_node(&v, node_at(a, r->root), 0);
}
