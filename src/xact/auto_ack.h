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

/* Append the acknowledgements.  Called before the change set is built. */
extern void auto_ack_append(Pend *p);

#endif							/* STREAM_AUTO_ACK_H */
