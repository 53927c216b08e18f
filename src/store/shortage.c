/*
 * shortage.c
 *	  Why background work gets no process.  See shortage.h.
 */
#include "postgres.h"

#include "store/clock.h"
#include "store/handlers_int.h"
#include "store/preserve.h"
#include "store/shortage.h"

#define BRIEF_MS		1000	/* processes take turns, so a shorter wait is normal */
#define LOG_AGAIN_MS	600000

#define NONE_ALLOWED	"the settings of this server leave no process for handlers; "
#define NO_SLOT \
	"the server has no free background worker slot; " \
	"raise max_worker_processes, or lower max_parallel_workers"

const char *
strm_worker_shortage(void)
{
	bool		refused;

	if (strm_max_workers == 0)
		return "stream.max_workers is 0";
	handlers_lock();
	refused = StrmListen->starved_since != 0;
	handlers_unlock();
	return refused ? NO_SLOT : NULL;
}

static const char *
why_none_allowed(void)
{
	if (strm_preserve)
		return NONE_ALLOWED "stream.preserve is on";
	if (strm_max_workers == 0)
		return NONE_ALLOWED "stream.max_workers is 0";
	if (strm_max_handlers == 0)
		return NONE_ALLOWED "stream.max_handlers is 0";
	return NONE_ALLOWED "raise max_worker_processes";
}

const char *
strm_handler_shortage(bool loaded)
{
	int			limit = strm_handlers_limit();
	bool		refused;

	if (limit == 0)
		return why_none_allowed();
	handlers_lock();
	refused = loaded ? StrmHandlers->refused : StrmListen->starved_since != 0;
	handlers_unlock();
	if (refused)
		return NO_SLOT;
	if (!loaded)
		return "its declaration is not loaded yet; see stream.tasks";
	if (limit < strm_max_handlers)
		return "no process is free; raise max_worker_processes, which limits stream.max_handlers";
	return "no process is free; see stream.max_handlers";
}

/* Is it time to log a wait that began at `since`, which is 0 if there is none? */
static bool
log_is_due(TimestampTz since, TimestampTz *logged)
{
	TimestampTz now = GetCurrentTimestamp();

	if (since == 0 || !strm_times_differ(since, now, BRIEF_MS) ||
		!strm_times_differ(*logged, now, LOG_AGAIN_MS))
		return false;
	*logged = now;
	return true;
}

void
strm_shortage_log(void)
{
	static TimestampTz worker_logged;
	static TimestampTz handler_logged;
	TimestampTz worker_since;
	TimestampTz handler_since;
	const Handler *first;

	handlers_lock();
	worker_since = StrmListen->starved_since;
	first = handlers_first_wanted();
	handler_since = first != NULL && first->status.processes == 0 ? first->status.wanted : 0;
	handlers_unlock();
	if (log_is_due(worker_since, &worker_logged))
		ereport(LOG,
				(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
				 errmsg("the background work of streams is waiting: %s", NO_SLOT)));
	if (log_is_due(handler_since, &handler_logged))
		ereport(LOG,
				(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
				 errmsg("a stream handler is waiting: %s", strm_handler_shortage(true))));
}
