/*
 * tls.h
 *	  TLS for Redis clients.
 *
 * A TLS session cannot move between processes.  So a tunnel decrypts into a socket pair, whose
 * other end takes the place of the client's socket.
 */
#ifndef STREAM_LISTENER_TLS_H
#define STREAM_LISTENER_TLS_H

#include <stdbool.h>

typedef struct Tunnel Tunnel;

/* Apply the server's ssl settings.  If that fails, the previous ones stay in effect. */
extern void tls_configure(void);

/* Take over the socket *fd and replace it with the plain end.  NULL on failure, which is logged. */
extern Tunnel *tls_accept(int *fd, const char *peer);

/* The plain end is closed.  With linger, the peer gets some time to read the last replies. */
extern void tls_release(Tunnel *tunnel, bool linger);

extern int	tls_tunnel_count(void);
extern void tls_tick(void);

#endif							/* STREAM_LISTENER_TLS_H */
