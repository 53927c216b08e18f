/*
 * lasting.h
 *	  Opening a stream for a write that goes to a table, as a delayed entry does.
 */
#ifndef STREAM_COMMAND_LASTING_H
#define STREAM_COMMAND_LASTING_H

#include "view/view.h"

/*
 * As strm_open_read, but first waits for a transaction that drops or renames the stream, or that
 * keeps it alive past its deadline.  The name may lead to another stream after that.
 */
extern bool strm_open_lasting(Db *db, const char *name, uint32 len, uint32 need, Target *t);

#endif							/* STREAM_COMMAND_LASTING_H */
