/*
 * glob.h
 *	  Redis' glob patterns: *, ?, [a-z], [^a] and backslash escapes, on bytes.
 */
#ifndef STREAM_WIRE_GLOB_H
#define STREAM_WIRE_GLOB_H

#include "resp.h"

/* Takes time proportional to the product of the lengths at most. */
extern bool glob_matches(RespArg pattern, RespArg subject);

#endif							/* STREAM_WIRE_GLOB_H */
