/*
 * auto_ack.h
 *	  Deliveries that are acknowledged when their transaction commits.
 */
#ifndef STREAM_AUTO_ACK_H
#define STREAM_AUTO_ACK_H

#include "xact/gops.h"

/* The operations from `first` on were made by such a read, or by xnack. */
extern void auto_ack_mark_read(Pend *p, int first);
extern void auto_ack_mark_nack(Pend *p, int first);

typedef enum Withdrawal
{
	WITHDRAW_NOT,
	WITHDRAW_UNSEEN,			/* the delivery does not count as an attempt */
	WITHDRAW_FAILED
} Withdrawal;

/*
 * Release entries that the operations [first, end) have delivered, by such a read or with noack,
 * unless a later operation has decided their fate.
 */
extern void auto_ack_withdraw(Pend *p, int first, int end,
							  Withdrawal (*decide) (StreamId id, void *arg), void *arg);

/* Append the acknowledgements.  Called before the change set is built. */
extern void auto_ack_append(Pend *p);

#endif							/* STREAM_AUTO_ACK_H */
