/*
 * gaps.h
 *	  Closing the gaps of consumer groups that can never hold an entry again.
 */
#ifndef STREAM_COMMAND_GAPS_H
#define STREAM_COMMAND_GAPS_H

#include "command/command.h"

/*
 * Close one batch of empty gaps in a stream that is open for writing.  The result says whether
 * there were any; if not, nothing is written.  The next batch needs a new transaction.
 */
extern bool strm_close_gaps(Target *t);

#endif							/* STREAM_COMMAND_GAPS_H */
