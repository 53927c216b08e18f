/*
 * tls.h
 *	  TLS for Redis clients.
 */
#ifndef STREAM_LISTENER_TLS_H
#define STREAM_LISTENER_TLS_H

#include "listener/buffer.h"

typedef struct Tls Tls;

/* Apply the server's ssl settings.  If that fails, the previous ones stay in effect. */
extern void tls_configure(void);

/* Begin a session on the socket.  peer must outlive it.  NULL on failure, which is logged. */
extern Tls *tls_accept(int fd, const char *peer);
extern void tls_close(Tls *tls);

/* Like buffer_read and buffer_write.  Reading also performs the handshake. */
extern IoResult tls_read(Tls *tls, Buffer *buffer);
extern IoResult tls_write(Tls *tls, Buffer *buffer);

/* Can the last read continue only when the socket is writable? */
extern bool tls_read_awaits_output(const Tls *tls);

#endif							/* STREAM_LISTENER_TLS_H */
