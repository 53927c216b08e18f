/*
 * command_flags.h
 *	  The flags of the commands in command_list.h.
 */
#ifndef STREAM_WIRE_COMMAND_FLAGS_H
#define STREAM_WIRE_COMMAND_FLAGS_H

#define CMD_LOCAL		0x01	/* involves no stream, and needs no transaction */
#define CMD_WRITE		0x02
#define CMD_BLOCKS		0x04
#define CMD_BATCHED		0x08	/* may share a transaction with other commands */
#define CMD_UNQUEUED	0x10	/* runs at once inside MULTI */
#define CMD_CONTAINER	0x20	/* its subcommands follow it in the list */
#define CMD_HIDDEN		0x40	/* only exists to be refused */
#define CMD_PLAIN_READ	0x80	/* only reads entries or a side key, and can do without gates */
#define CMD_DELIVERS	0x100	/* its rollback leaves a trace: a failed attempt */
#define CMD_RELEASES	0x200	/* its commit may release entries that wait for their order key */
#define CMD_GROUPS_ONLY	0x400	/* needs at most the gates of its stream's groups */

/* What a command does to the entries of its streams, for the rules of resp/isolation.h. */
typedef enum EntryUse
{
	ENTRIES_IGNORED,			/* or it names those that it affects */
	ENTRIES_READ,				/* its reply returns or counts them */
	ENTRIES_BOUNDED,			/* it trims them, or puts a group after them */
	ENTRIES_DROPPED,			/* all of them, or it replaces the stream */
	ENTRIES_ADDED,				/* bounded if it has a trimming option */
	ENTRIES_EXPIRED,			/* dropped if the deadline is near */
	ENTRIES_COPIED				/* read at its first key, and dropped at the second */
} EntryUse;

#endif							/* STREAM_WIRE_COMMAND_FLAGS_H */
