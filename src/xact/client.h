/*
 * client.h
 *	  Noticing that the client of a waiting session has gone.
 */
#ifndef STREAM_XACT_CLIENT_H
#define STREAM_XACT_CLIENT_H

/* End the session if its client has gone.  Resets the latch. */
extern void client_check(void);

/*
 * Sleep on the latch for at most `timeout` ms (-1: no limit), and end the session if the client
 * leaves.  A latch that is set hides that event, so call client_check before acting on a wake-up.
 */
extern void client_sleep(long timeout, uint32 wait_event);

#endif							/* STREAM_XACT_CLIENT_H */
