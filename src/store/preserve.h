/*
 * preserve.h
 *	  The setting stream.preserve, which keeps a restored backup as it is.
 *
 * While it is on, no retention policy is enforced, no stream or consumer expires, and delayed
 * entries wait.  The work stays scheduled, so that a reload resumes it.
 *
 * Processes see a reload at different times.  To the rules in deadline.h, that is the same as a
 * clock that is set back.
 */
#ifndef STREAM_STORE_PRESERVE_H
#define STREAM_STORE_PRESERVE_H

extern bool strm_preserve;

#endif							/* STREAM_STORE_PRESERVE_H */
