/*
 * entry_size.h
 *	  Refusing an entry that would make its database impossible to dump.
 *
 * A dump has each row as one line of text, which the server cannot make longer than 1 GB.  Both
 * checks raise 54000.
 */
#ifndef STREAM_XACT_ENTRY_SIZE_H
#define STREAM_XACT_ENTRY_SIZE_H

/* `fields` is a listpack.  A segment row is dumped in hexadecimal. */
extern void entry_check_size(const uint8 *fields);

/* A delayed entry is dumped as JSON, whose escapes can be longer.  This includes the above. */
extern void entry_check_delayed_size(const uint8 *fields);

#endif							/* STREAM_XACT_ENTRY_SIZE_H */
