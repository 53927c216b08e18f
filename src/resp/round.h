/*
 * round.h
 *	  A turn in which the commands of several clients share a transaction.
 */
#ifndef STREAM_RESP_ROUND_H
#define STREAM_RESP_ROUND_H

#include "wire/turn.h"

/* Run the inputs that followed TURN_ROUND, and send the replies and TURN_END. */
extern void round_serve(const TurnStart *start, const char *inputs, TurnEnd *end);

#endif							/* STREAM_RESP_ROUND_H */
