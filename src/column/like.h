/*
 * like.h
 *	  Telling that a text cannot match a LIKE pattern, for a fraction of the match's cost.
 */
#ifndef STREAM_COLUMN_LIKE_H
#define STREAM_COLUMN_LIKE_H

#include "nodes/nodes.h"

/* Bytes that every matching text has.  Without any, nothing is known. */
typedef struct LikeLiteral
{
	const char *bytes;
	Size		len;
} LikeLiteral;

/* It has bytes only if the expression is `operand LIKE constant`.  They lie in that constant. */
extern LikeLiteral like_literal(Node *expr, Node *operand);

/* True only if LIKE would return false for this text. */
extern bool like_rejects(LikeLiteral literal, Datum value);

#endif							/* STREAM_COLUMN_LIKE_H */
