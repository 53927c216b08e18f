/*
 * blame.h
 *	  Whether a rollback counts as an attempt of the entries that it returns to their group.
 *
 * It does, because any of them may have caused it, unless the cause is known to be another.  The
 * error may be caught and raised again, so that knowledge lasts until the transaction ends.
 */
#ifndef STREAM_BLAME_H
#define STREAM_BLAME_H

/* Call this before raising an error that is no entry's fault.  It cannot fail. */
extern void strm_spare_attempts(void);

extern bool strm_attempts_spared(void);

/* At the end of the top-level transaction. */
extern void strm_blame_reset(void);

#endif							/* STREAM_BLAME_H */
