/*
 * counter.c
 *	  Switches Callgrind on and off in one backend.
 *
 * Built with -DLOCKED_ONLY, it counts only while a stream is locked exclusively.  That count
 * includes the wrappers of the locks taken meanwhile, so it errs on the high side.
 */
#include "postgres.h"

#include <valgrind/callgrind.h>

#include "fmgr.h"
#include "storage/lwlock.h"
#include "utils/wait_event.h"

PG_MODULE_MAGIC;

PG_FUNCTION_INFO_V1(counter_start);
PG_FUNCTION_INFO_V1(counter_stop);

Datum
counter_start(PG_FUNCTION_ARGS)
{
	CALLGRIND_START_INSTRUMENTATION;
#ifndef LOCKED_ONLY
	CALLGRIND_TOGGLE_COLLECT;
#endif
	PG_RETURN_VOID();
}

Datum
counter_stop(PG_FUNCTION_ARGS)
{
#ifndef LOCKED_ONLY
	CALLGRIND_TOGGLE_COLLECT;
#endif
	CALLGRIND_DUMP_STATS;
	PG_RETURN_VOID();
}

#ifdef LOCKED_ONLY
#define WRAP(function) I_WRAP_SONAME_FNNAME_ZU(NONE, function)

static LWLock *held;

static void
acquired(LWLock *lock, LWLockMode mode)
{
	if (held == NULL && mode == LW_EXCLUSIVE &&
		strcmp(GetLWLockIdentifier(PG_WAIT_LWLOCK, lock->tranche), "StreamEntries") == 0)
	{
		held = lock;
		CALLGRIND_TOGGLE_COLLECT;
	}
}

bool
WRAP(LWLockAcquire) (LWLock *lock, LWLockMode mode)
{
	OrigFn		original;
	uint8		result;

	VALGRIND_GET_ORIG_FN(original);
	CALL_FN_W_WW(result, original, lock, mode);
	acquired(lock, mode);
	return result;
}

bool
WRAP(LWLockConditionalAcquire) (LWLock *lock, LWLockMode mode)
{
	OrigFn		original;
	uint8		result;

	VALGRIND_GET_ORIG_FN(original);
	CALL_FN_W_WW(result, original, lock, mode);
	if (result)
		acquired(lock, mode);
	return result;
}

void
WRAP(LWLockRelease) (LWLock *lock)
{
	OrigFn		original;

	VALGRIND_GET_ORIG_FN(original);
	if (lock == held)
	{
		CALLGRIND_TOGGLE_COLLECT;
		held = NULL;
	}
	CALL_FN_v_W(original, lock);
}
#endif
