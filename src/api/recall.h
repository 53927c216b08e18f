/*
 * recall.h
 *	  Taking dead letters back when their group is moved below them.
 */
#ifndef STREAM_API_RECALL_H
#define STREAM_API_RECALL_H

#include "api/common.h"

/* This transaction has moved the group back to `pos`, and so has it alone. */
extern void recall_letters(GroupTarget *gt, StreamId pos);

#endif							/* STREAM_API_RECALL_H */
