/*
 * listen_int.h
 *	  What listen.c, tasks.c and dispatch.c share.  All of it is protected by the
 *	  listen lock.
 */
#ifndef STREAM_LISTEN_INT_H
#define STREAM_LISTEN_INT_H

#include "storage/condition_variable.h"
#include "utils/timestamp.h"

#include "store/listen.h"

typedef enum WorkerState
{
	WORKER_NONE,
	WORKER_ASKED,				/* the postmaster is to start it */
	WORKER_THERE				/* its process runs */
} WorkerState;

typedef struct WorkerSlot
{
	WorkerState state;
	int			procno;			/* if WORKER_THERE */
	int			pid;
	TimestampTz asked;			/* if WORKER_ASKED */
} WorkerSlot;

/* A database in which sessions listen, or that has work for its worker. */
typedef struct ListenDb
{
	EngHandle	next;			/* list of all */
	Oid			dboid;
	uint32		sessions;		/* that are registered for something */
	uint32		names;
	uint32		holds;
	EngHandle	first;			/* queue of names to be said */
	EngHandle	last;
	uint32		restores;		/* sessions that have restored rows of its tables */
	bool		loaded;			/* keeps the record, so that requests need no memory */
	TaskState	tasks[NUM_TASKS];
	WorkerSlot	workers[NUM_CLASSES];
} ListenDb;

typedef struct ListenShared
{
	pg_atomic_uint64 generation;	/* grows with every new name; written under the lock */
	Rax			names;			/* (database, name) -> Listened */
	EngHandle	dbs;			/* list of ListenDb */
	uint64		mark;			/* the newest */
	int			launcher;		/* its procno; -1: not running */
	bool		must_scan;		/* see strm_launcher_must_scan */
	TimestampTz starved_since;	/* the postmaster has had no slot for a worker; 0: it has */
	bool		yield[NUM_CLASSES]; /* a task is waiting for a slot that such a worker has */
	TimestampTz latest;			/* result of schedule_now since the clock last went back */
	bool		must_sweep;		/* the clock went back, so the handlers' times are too late */
	ConditionVariable left;		/* a worker has left */
} ListenShared;

extern ListenShared *StrmListen;

/* The record of a database; NULL: there is none. */
extern ListenDb *listen_db_of(Oid dboid);

/* The same, made if need be; NULL: no memory.  Lock held exclusive. */
extern ListenDb *listen_db_get(Oid dboid);

/* Free it if nothing needs it.  Lock held exclusive. */
extern void listen_db_settle(ListenDb *db);

/* Lock held exclusive; strm_wake_latches must follow its release. */
extern TimestampTz schedule_now(void);
extern void task_request(ListenDb *db, WorkerTask task, TimestampTz due);
extern void workers_wake(const ListenDb *db);
extern void launcher_wake(void);

#endif							/* STREAM_LISTEN_INT_H */
