/*
 * recall.h
 *	  Taking dead letters back when their group is moved or recreated below them.
 */
#ifndef STREAM_API_RECALL_H
#define STREAM_API_RECALL_H

#include "api/common.h"

/* This transaction has the group alone, whose cursor is at `pos`. */
extern void recall_letters(GroupTarget *gt, StreamId pos);

#endif							/* STREAM_API_RECALL_H */
