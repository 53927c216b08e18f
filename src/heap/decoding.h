/*
 * decoding.h
 *	  Keeping the truncation of our tables from breaking logical decoding.
 */
#ifndef STREAM_JOURNAL_DECODING_H
#define STREAM_JOURNAL_DECODING_H

/* May this transaction truncate a table?  The answer holds until it ends.  Assigns an xid. */
extern bool decoding_allows_truncation(void);

#endif							/* STREAM_JOURNAL_DECODING_H */
