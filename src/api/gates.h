/*
 * gates.h
 *	  Locks with which the clients of a front end take turns at a key, whatever their roles.
 *
 * A key hashes to three *gates*, so that appends, deliveries of new entries and acknowledgements do
 * not wait for each other's WAL flushes.  The last two commute, unless the entry is the same, and
 * then the engine has the acknowledgement wait.  A gate is an exclusive lock of the server.  SQL
 * takes none.
 *
 * 1. A transaction takes all its gates when it begins, in ascending order, and keeps them until it
 *	  ends.  So waits for gates cannot deadlock.
 * 2. It releases them while it waits for an open transaction, which may last.  If it is *pinned*,
 *	  it must not go on after that, and the wait ends with a transient error.  When it is then
 *	  repeated, it keeps them during waits that have a limit, or busy writers would starve it.
 * 3. A read of entries can do without: its snapshot hides what is added meanwhile.  Removals ignore
 *	  snapshots, so it compares api_removal_stamp before its snapshot and after the read.
 *
 * A standby has no gates.
 */
#ifndef STREAM_API_GATES_H
#define STREAM_API_GATES_H

#include "api/api.h"

#define GATE_ENTRIES	0x1
#define GATE_DELIVERIES	0x2
#define GATE_ACKS		0x4
#define GATE_GROUPS		(GATE_DELIVERIES | GATE_ACKS)
#define GATE_ALL		(GATE_ENTRIES | GATE_GROUPS)

/* Note gates for this transaction and the following ones, until api_gates_forget. */
extern void api_gates_want(KeyArg key, int gates);
extern void api_gates_want_all(void);
extern void api_gates_forget(void);

/* Take the wanted gates.  The transaction must not hold any. */
extern void api_gates_take(void);

/* After that has failed: is the gate for which it waited among the wanted ones? */
extern bool api_gates_want_busy(void);

extern void api_gates_pin(bool repeated);

/* Has a pinned transaction released its gates?  It must then be rolled back. */
extern bool api_gates_broken(void);

/* Wait for an open transaction as in rule 2, and then resume.  False: `until` has come first. */
extern bool api_gates_wait(TransactionId xid, TimestampTz until);
extern void api_gates_resume(void);

/* Changes when entries of the stream are removed, or the name comes to mean another stream. */
extern uint64 api_removal_stamp(KeyArg key);

#endif							/* STREAM_API_GATES_H */
