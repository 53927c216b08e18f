/*
 * isolation.h
 *	  What keeps a command or a block apart from other clients and from SQL writers.
 *
 * Gates (api/gates.h) order the clients.  SQL takes none, so a block has two more rules, which
 * ensure that it deletes nothing that its own read has missed:
 *
 * 1. If it then deletes or replaces the stream, or has it expire within a second, it holds that
 *	  exclusively from its start.
 * 2. If it then trims the stream, or sets a group to "$", it stops at the horizon of its first read
 *	  if SQL has added entries above that.
 */
#ifndef STREAM_RESP_ISOLATION_H
#define STREAM_RESP_ISOLATION_H

#include "resp/command.h"

/* Note the gates of a valid command: those of its kind, and these. */
extern void isolation_want(const RespCall *call, int gates);

/* If the error only means that the client has to wait in the listener: for which gate.  Else 0. */
extern uint64 isolation_busy_gate(const ErrorData *error);

/* For a plain read outside a block, the combined api_removal_stamp of its keys.  Otherwise 0. */
extern uint64 isolation_stamp(const RespCall *call);

/* Does the command first wait up to a second for the horizon (api/horizon.h) of its stream? */
extern bool isolation_awaits(const RespCall *call);

/* Wait like that until the horizon is at the stream's end. */
extern void isolation_await_end(KeyArg key);

/*
 * Begin a block, and prepare each of its commands before the first runs, which may wait for SQL.
 * repeated: the block has been rolled back after such a wait.
 */
extern void isolation_begin(bool repeated, bool has_flushdb);
extern void isolation_prepare(RespCall *call);

/* Before each command. */
extern void isolation_note_reads(const RespCall *call);

/* A command reads a stream's entries up to this horizon; NULL stands for the current one. */
extern void isolation_note_read(const RespCall *call, KeyArg key, const StreamId *horizon);

/* The horizon of rule 2, or NULL. */
extern const StreamId *isolation_seen(const RespCall *call, KeyArg key);

#endif							/* STREAM_RESP_ISOLATION_H */
