/*
 * channel.h
 *	  A backend's end of its turn socket (wire/turn.h).
 *
 * The socket lasts as long as the session.  Functions that return bool return false once the
 * listener is gone.  They ignore query cancellation, which would leave half a message behind.
 */
#ifndef STREAM_RESP_CHANNEL_H
#define STREAM_RESP_CHANNEL_H

#include "wire/turn.h"

/* Connects on first use. */
extern bool channel_open(void);
extern pgsocket channel_socket(void);

/* Send a message without payload, or the header of one; channel_write sends the payload. */
extern bool channel_send(TurnMessage type, size_t length);
extern bool channel_write(const void *data, size_t length);

extern bool channel_readable(void);
extern bool channel_read(void *data, size_t length);

/* The client's socket that came with TURN_SERVE, or PGINVALID_SOCKET.  The caller closes it. */
extern pgsocket channel_take_socket(void);

#endif							/* STREAM_RESP_CHANNEL_H */
