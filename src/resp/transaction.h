/*
 * transaction.h
 *	  Transactions and statements of Redis commands, inside the CALL that serves a client.
 *
 * All but transaction_chain preserve the current memory context.
 */
#ifndef STREAM_RESP_TRANSACTION_H
#define STREAM_RESP_TRANSACTION_H

/* Commit the transaction in which the CALL began, and stop its statement_timeout. */
extern void transaction_leave_call(void);

/* READ COMMITTED, whatever the role's default. */
extern void transaction_begin(void);
extern void transaction_commit(void);

/* After an error; there need not be a transaction. */
extern void transaction_abort(void);

/* Commit and begin another.  Its memory context is current, so a waiting read does not leak. */
extern void transaction_chain(void);

/* A command gets its own snapshot and its own statement_timeout. */
extern void statement_begin(void);
extern void statement_end(void);

#endif							/* STREAM_RESP_TRANSACTION_H */
