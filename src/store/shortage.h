/*
 * shortage.h
 *	  Why background work gets no process, in the words of the views and the log.
 *
 * Each reason names the setting to change.  These functions take the listen lock.
 */
#ifndef STREAM_STORE_SHORTAGE_H
#define STREAM_STORE_SHORTAGE_H

/* Why a task is waiting.  NULL: only for its turn. */
extern const char *strm_worker_shortage(void);

/* Why a handler is waiting.  Until it is loaded, it waits for a task. */
extern const char *strm_handler_shortage(bool loaded);

/* The launcher's poll: log a shortage that lasts. */
extern void strm_shortage_log(void);

#endif							/* STREAM_STORE_SHORTAGE_H */
