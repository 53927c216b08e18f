/*
 * tls.c
 *	  TLS for Redis clients.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/queue.h>
#include <sys/socket.h>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>

#include "listener/buffer.h"
#include "listener/event.h"
#include "listener/log.h"
#include "listener/settings.h"
#include "listener/tls.h"
#include "wire/turn.h"

#define CHUNKS_PER_EVENT	16
#define LINGER_MS			10000

struct Tunnel
{
	SSL		   *ssl;			/* NULL once the tunnel has shut down */
	Watch		outer;
	Watch		inner;
	Buffer		decrypted;
	Buffer		to_encrypt;
	uint32_t	read_event;		/* of the outer socket, on which SSL_read can continue */
	uint32_t	write_event;
	bool		peer_done;		/* it will send no more */
	bool		failed;
	int64_t		deadline;		/* 0 until it is released */
				TAILQ_ENTRY(Tunnel) link;
	char		peer[TURN_PEER_MAX];
};

TAILQ_HEAD(TunnelList, Tunnel);

static SSL_CTX *context;
static struct TunnelList lingering = TAILQ_HEAD_INITIALIZER(lingering);
static int	tunnels;

static const char *
last_error(void)
{
	const char *reason = ERR_reason_error_string(ERR_get_error());

	return reason != NULL ? reason : strerror(errno);
}

static int
get_passphrase(char *buffer, int size, int writing, void *argument)
{
	(void) snprintf(buffer, size, "%s", setting("passphrase"));
	return (int) strlen(buffer);
}

/* 0 stands for no limit. */
static int
protocol_version(const char *name)
{
	static const struct
	{
		const char *name;
		int			version;
	}			versions[] = {
		{"TLSv1", TLS1_VERSION}, {"TLSv1.1", TLS1_1_VERSION},
		{"TLSv1.2", TLS1_2_VERSION}, {"TLSv1.3", TLS1_3_VERSION},
	};

	for (size_t i = 0; i < sizeof(versions) / sizeof(versions[0]); i++)
		if (strcmp(setting(name), versions[i].name) == 0)
			return versions[i].version;
	return 0;
}

static bool
load_dh_parameters(SSL_CTX *ssl, const char *path)
{
	BIO		   *file;
	EVP_PKEY   *parameters;
	bool		loaded;

	if (path[0] == '\0')
		return SSL_CTX_set_dh_auto(ssl, 1) == 1;
	file = BIO_new_file(path, "r");
	parameters = file != NULL ? PEM_read_bio_Parameters(file, NULL) : NULL;
#if OPENSSL_VERSION_NUMBER >= 0x30000000L
	loaded = parameters != NULL && SSL_CTX_set0_tmp_dh_pkey(ssl, parameters) == 1;
	if (loaded)
		parameters = NULL;
#else
	loaded = parameters != NULL && SSL_CTX_set_tmp_dh(ssl, EVP_PKEY_get0_DH(parameters)) == 1;
#endif
	EVP_PKEY_free(parameters);
	BIO_free(file);
	return loaded;
}

/* Returns the name of a setting that could not be applied, or NULL. */
static const char *
apply_settings(SSL_CTX *ssl)
{
	const char *groups = setting("ssl_groups")[0] != '\0' ? "ssl_groups" : "ssl_ecdh_curve";

	SSL_CTX_set_default_passwd_cb(ssl, get_passphrase);
	if (SSL_CTX_use_certificate_chain_file(ssl, setting("ssl_cert_file")) != 1)
		return "ssl_cert_file";
	if (SSL_CTX_use_PrivateKey_file(ssl, setting("ssl_key_file"), SSL_FILETYPE_PEM) != 1 ||
		SSL_CTX_check_private_key(ssl) != 1)
		return "ssl_key_file";

	/* OpenSSL completes the chain that it sends from these certificates. */
	if (setting("ssl_ca_file")[0] != '\0' &&
		SSL_CTX_load_verify_locations(ssl, setting("ssl_ca_file"), NULL) != 1)
		return "ssl_ca_file";
	if (SSL_CTX_set_min_proto_version(ssl, protocol_version("ssl_min_protocol_version")) != 1)
		return "ssl_min_protocol_version";
	if (SSL_CTX_set_max_proto_version(ssl, protocol_version("ssl_max_protocol_version")) != 1)
		return "ssl_max_protocol_version";
	if (SSL_CTX_set_cipher_list(ssl, setting("ssl_ciphers")) != 1)
		return "ssl_ciphers";
	if (setting("ssl_tls13_ciphers")[0] != '\0' &&
		SSL_CTX_set_ciphersuites(ssl, setting("ssl_tls13_ciphers")) != 1)
		return "ssl_tls13_ciphers";
	if (SSL_CTX_set1_groups_list(ssl, setting(groups)) != 1)
		return groups;
	if (!load_dh_parameters(ssl, setting("ssl_dh_params_file")))
		return "ssl_dh_params_file";
	if (setting_is_on("ssl_prefer_server_ciphers"))
		SSL_CTX_set_options(ssl, SSL_OP_CIPHER_SERVER_PREFERENCE);

	/* Like the server, offer no resumption, compression or renegotiation. */
	SSL_CTX_set_options(ssl, SSL_OP_NO_TICKET | SSL_OP_NO_COMPRESSION | SSL_OP_NO_RENEGOTIATION);
	SSL_CTX_set_num_tickets(ssl, 0);
	SSL_CTX_set_session_cache_mode(ssl, SSL_SESS_CACHE_OFF);
	SSL_CTX_set_mode(ssl, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
					 SSL_MODE_RELEASE_BUFFERS);
#ifdef SSL_OP_IGNORE_UNEXPECTED_EOF
	/* Many clients just close, and a truncated command is never run. */
	SSL_CTX_set_options(ssl, SSL_OP_IGNORE_UNEXPECTED_EOF);
#endif
	return NULL;
}

void
tls_configure(void)
{
	SSL_CTX    *fresh = NULL;

	if (setting_is_on("ssl"))
	{
		const char *failed;

		ERR_clear_error();
		fresh = SSL_CTX_new(TLS_server_method());
		failed = fresh != NULL ? apply_settings(fresh) : "ssl";
		if (failed != NULL)
		{
			log_message(strcmp(failed, "ssl_key_file") == 0 ?
						"An encrypted key needs ssl_passphrase_command_supports_reload." : NULL,
						"could not apply %s to the Redis port: %s", failed, last_error());
			SSL_CTX_free(fresh);
			return;
		}
	}
	SSL_CTX_free(context);
	context = fresh;
}

int
tls_tunnel_count(void)
{
	return tunnels;
}

static void
shut_down(Tunnel *tunnel)
{
	if (tunnel->ssl == NULL)
		return;
	if (!tunnel->failed && SSL_is_init_finished(tunnel->ssl))
		(void) SSL_shutdown(tunnel->ssl);
	SSL_free(tunnel->ssl);
	tunnel->ssl = NULL;
	event_close(&tunnel->outer);
	event_close(&tunnel->inner);
	buffer_clear(&tunnel->decrypted);
	buffer_clear(&tunnel->to_encrypt);
}

static void
destroy(Tunnel *tunnel)
{
	shut_down(tunnel);
	TAILQ_REMOVE(&lingering, tunnel, link);
	tunnels--;
	event_free(tunnel);
}

/* After a failed SSL_read or SSL_write: the event on which it can continue, or 0. */
static uint32_t
awaited_event(Tunnel *tunnel, int result)
{
	int			error = SSL_get_error(tunnel->ssl, result);

	if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE)
		return error == SSL_ERROR_WANT_READ ? EPOLLIN : EPOLLOUT;
	if (error == SSL_ERROR_SSL)
		log_message(NULL, "TLS error with Redis client %s: %s", tunnel->peer, last_error());
	tunnel->failed |= error != SSL_ERROR_ZERO_RETURN;
	return 0;
}

/* A chunk holds a whole TLS record, so OpenSSL keeps back nothing that epoll would miss. */
static void
decrypt(Tunnel *tunnel)
{
	char		chunk[SSL3_RT_MAX_PLAIN_LENGTH];

	for (int i = 0;; i++)
	{
		IoResult	written = buffer_write(&tunnel->decrypted, tunnel->inner.fd);
		int			n;

		if (written == IO_CLOSED)
		{
			buffer_clear(&tunnel->decrypted);
			tunnel->peer_done = true;
		}
		if (written != IO_DONE || tunnel->peer_done || i == CHUNKS_PER_EVENT)
			return;
		ERR_clear_error();
		n = SSL_read(tunnel->ssl, chunk, sizeof(chunk));
		tunnel->read_event = n > 0 ? EPOLLIN : awaited_event(tunnel, n);
		if (tunnel->read_event == 0)
		{
			tunnel->peer_done = true;
			(void) shutdown(tunnel->inner.fd, SHUT_WR);
		}
		if (n <= 0)
			return;
		buffer_append(&tunnel->decrypted, chunk, n);
		OPENSSL_cleanse(chunk, n);
	}
}

/* Returns false when there is nothing more to send. */
static bool
encrypt_replies(Tunnel *tunnel)
{
	for (int i = 0; i < CHUNKS_PER_EVENT && !tunnel->failed; i++)
	{
		int			n;

		if (tunnel->to_encrypt.length == 0)
		{
			IoResult	result = buffer_read(&tunnel->to_encrypt, tunnel->inner.fd);

			if (result != IO_DONE)
				return result == IO_AGAIN;
		}
		ERR_clear_error();
		n = SSL_write(tunnel->ssl, tunnel->to_encrypt.data, (int) tunnel->to_encrypt.length);
		tunnel->write_event = n > 0 ? EPOLLOUT : awaited_event(tunnel, n);
		if (n <= 0)
			return tunnel->write_event != 0;
		buffer_consume(&tunnel->to_encrypt, n);
	}
	return !tunnel->failed;
}

static void
pump(Tunnel *tunnel)
{
	bool		reading;
	bool		writing;

	decrypt(tunnel);
	if (!encrypt_replies(tunnel))
	{
		shut_down(tunnel);
		return;
	}
	reading = !tunnel->peer_done && tunnel->decrypted.length == 0;
	writing = tunnel->to_encrypt.length > 0;
	event_watch(&tunnel->outer,
				(reading ? tunnel->read_event : 0) | (writing ? tunnel->write_event : 0));
	event_watch(&tunnel->inner,
				(tunnel->decrypted.length > 0 ? EPOLLOUT : 0) | (writing ? 0 : EPOLLIN));
}

static void
on_event(Tunnel *tunnel)
{
	pump(tunnel);
	if (tunnel->ssl == NULL && tunnel->deadline != 0)
		destroy(tunnel);
}

static void
on_outer(Watch *watch)
{
	on_event(OWNER(Tunnel, outer, watch));
}

static void
on_inner(Watch *watch)
{
	on_event(OWNER(Tunnel, inner, watch));
}

Tunnel *
tls_accept(int *fd, const char *peer)
{
	Tunnel	   *tunnel;
	SSL		   *ssl;
	int			pair[2];

	if (context == NULL)
	{
		log_message("Set ssl = on, or connect without TLS.",
					"Redis client %s asks for TLS, which is not set up", peer);
		return NULL;
	}
	ERR_clear_error();
	ssl = SSL_new(context);
	if (ssl == NULL || SSL_set_fd(ssl, *fd) != 1 ||
		socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair) != 0)
	{
		log_message(NULL, "could not start TLS with Redis client %s: %s", peer, last_error());
		SSL_free(ssl);
		return NULL;
	}
	SSL_set_accept_state(ssl);
	tunnel = allocate(sizeof(Tunnel));
	tunnel->ssl = ssl;
	tunnel->outer = (Watch) {.fd = *fd, .handler = on_outer};
	tunnel->inner = (Watch) {.fd = pair[0], .handler = on_inner};
	(void) snprintf(tunnel->peer, sizeof(tunnel->peer), "%s", peer);
	tunnels++;
	*fd = pair[1];
	event_watch(&tunnel->outer, EPOLLIN);
	return tunnel;
}

void
tls_release(Tunnel *tunnel, bool linger)
{
	tunnel->deadline = now + LINGER_MS;
	TAILQ_INSERT_TAIL(&lingering, tunnel, link);
	if (tunnel->ssl != NULL)
		pump(tunnel);
	if (tunnel->ssl == NULL || !linger)
		destroy(tunnel);
	else
		event_wake_at(tunnel->deadline);
}

void
tls_tick(void)
{
	while (!TAILQ_EMPTY(&lingering) && TAILQ_FIRST(&lingering)->deadline <= now)
		destroy(TAILQ_FIRST(&lingering));
	if (!TAILQ_EMPTY(&lingering))
		event_wake_at(TAILQ_FIRST(&lingering)->deadline);
}
