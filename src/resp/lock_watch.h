/*
 * lock_watch.h
 *	  Keeps Redis commands that wait for a lock from occupying the whole pool.
 */
#ifndef STREAM_RESP_LOCK_WATCH_H
#define STREAM_RESP_LOCK_WATCH_H

/* Call these around running commands.  Returns whether TURN_LOCK_WAIT was sent meanwhile. */
extern void lock_watch_start(pgsocket client_socket);
extern bool lock_watch_stop(void);

/* A read that sleeps must not be woken by the timer.  Pausing returns as lock_watch_stop does. */
extern bool lock_watch_pause(void);
extern void lock_watch_resume(void);

/* Has the watch cancelled a command since it was started? */
extern bool lock_watch_cancelled(void);
extern bool lock_watch_displaced(void); /* because the listener needs the backend */

#endif							/* STREAM_RESP_LOCK_WATCH_H */
