/*
 * log.h
 *	  Messages for the server's log, which the supervisor forwards.
 */
#ifndef STREAM_LISTENER_LOG_H
#define STREAM_LISTENER_LOG_H

/* hint may be NULL.  Arguments may come from clients: control characters are replaced. */
extern void log_message(const char *hint, const char *format,...)
			__attribute__((format(printf, 2, 3)));

/* Log and exit.  The supervisor starts the listener again. */
extern void log_fatal(const char *format,...) __attribute__((format(printf, 1, 2), noreturn));

#endif							/* STREAM_LISTENER_LOG_H */
