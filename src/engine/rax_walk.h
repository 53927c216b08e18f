/*
 * rax_walk.h
 *	  Visiting all keys of a radix tree, without a seek for each.
 */
#ifndef STREAM_RAX_WALK_H
#define STREAM_RAX_WALK_H

#include "rax.h"

typedef void (*RaxVisitor) (void *arg, const uint8_t *key, size_t len, uint64_t value);

/* Calls `visit` for each key in ascending order.  It must not change the tree. */
extern void rax_each(const Arena *a, const Rax *r, RaxVisitor visit, void *arg);

#endif							/* STREAM_RAX_WALK_H */
