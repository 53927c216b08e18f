/*
 * bulk.h
 *	  What has made this transaction large, for the hint of error 53200.
 *
 * One statement can do work for millions of jobs without naming them, and the error may
 * only come at commit.  "Use smaller transactions" would then not tell the user what to change.
 */
#ifndef STREAM_BULK_H
#define STREAM_BULK_H

/* The transaction has run out of memory, with so many idempotency keys in one stream. */
extern void bulk_note_keys(uint32 keys);

/* A redrive takes these jobs, and appends entries of this total size for them. */
extern void bulk_note_redrive(uint32 jobs, uint64 bytes);

/* A rewind takes these jobs out of the dead-letter queue. */
extern void bulk_note_rewind(uint32 jobs);

/* An ACKED trim deletes these entries one by one. */
extern void bulk_note_trim(uint32 entries);

/* How to make the transaction smaller, as the start of a sentence; `otherwise` if not known. */
extern const char *bulk_advice(const char *otherwise);

#endif							/* STREAM_BULK_H */
