/*
 * execute.h
 *	  EXECUTE checks for functions that are a new route to a released one.
 */
#ifndef STREAM_EXECUTE_H
#define STREAM_EXECUTE_H

/*
 * Raise 42501 unless the current user may execute the function stream.<name>
 * that is implemented by the given C symbol.  Both must be string literals.
 */
extern void require_execute(const char *name, const char *symbol);

/* The same test, without the error. */
extern bool may_execute(const char *name, const char *symbol);

#endif							/* STREAM_EXECUTE_H */
