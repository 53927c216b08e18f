/*
 * tls.c
 *	  TLS for Redis clients.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>

#include "listener/log.h"
#include "listener/settings.h"
#include "listener/tls.h"

struct Tls
{
	SSL		   *ssl;
	const char *peer;
	bool		failed;
	bool		read_awaits_output;
};

static SSL_CTX *context;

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
						"could not apply %s to the Redis endpoint: %s", failed, last_error());
			SSL_CTX_free(fresh);
			return;
		}
	}
	SSL_CTX_free(context);
	context = fresh;
}

Tls *
tls_accept(int fd, const char *peer)
{
	Tls		   *tls;
	SSL		   *ssl;

	if (context == NULL)
	{
		log_message("Set ssl = on, or connect without TLS.",
					"Redis client %s asks for TLS, which is not set up", peer);
		return NULL;
	}
	ERR_clear_error();
	ssl = SSL_new(context);
	if (ssl == NULL || SSL_set_fd(ssl, fd) != 1)
	{
		log_message(NULL, "could not start TLS with Redis client %s: %s", peer, last_error());
		SSL_free(ssl);
		return NULL;
	}
	SSL_set_accept_state(ssl);
	tls = allocate(sizeof(Tls));
	*tls = (Tls) {.ssl = ssl, .peer = peer};
	return tls;
}

void
tls_close(Tls *tls)
{
	if (!tls->failed && SSL_is_init_finished(tls->ssl))
		(void) SSL_shutdown(tls->ssl);
	SSL_free(tls->ssl);
	free(tls);
}

/* After an SSL_read or SSL_write that has transferred nothing. */
static int
get_error(Tls *tls, int result)
{
	int			error = SSL_get_error(tls->ssl, result);

	if (error == SSL_ERROR_SSL)
		log_message(NULL, "TLS error with Redis client %s: %s", tls->peer, last_error());
	tls->failed |= error == SSL_ERROR_SSL || error == SSL_ERROR_SYSCALL;
	return error;
}

/* A chunk holds a whole TLS record, so OpenSSL keeps back nothing that epoll would miss. */
IoResult
tls_read(Tls *tls, Buffer *buffer)
{
	char		chunk[SSL3_RT_MAX_PLAIN_LENGTH];
	int			n;
	int			error;

	if (tls->failed)
		return IO_CLOSED;
	ERR_clear_error();
	n = SSL_read(tls->ssl, chunk, sizeof(chunk));
	error = n > 0 ? SSL_ERROR_NONE : get_error(tls, n);
	tls->read_awaits_output = error == SSL_ERROR_WANT_WRITE;
	if (n <= 0)
		return error == SSL_ERROR_WANT_READ || tls->read_awaits_output ? IO_AGAIN : IO_CLOSED;
	buffer_append(buffer, chunk, n);
	OPENSSL_cleanse(chunk, n);
	return IO_DONE;
}

/* Without renegotiation, a write needs input only if the client has not finished its handshake. */
IoResult
tls_write(Tls *tls, Buffer *buffer)
{
	while (buffer->length > 0)
	{
		size_t		length = buffer->length < BUFFER_LARGE ? buffer->length : BUFFER_LARGE;
		int			n;

		if (tls->failed)
			return IO_CLOSED;
		ERR_clear_error();
		n = SSL_write(tls->ssl, buffer->data, (int) length);
		if (n <= 0)
			return get_error(tls, n) == SSL_ERROR_WANT_WRITE ? IO_AGAIN : IO_CLOSED;
		buffer_consume(buffer, n);
	}
	return IO_DONE;
}

bool
tls_read_awaits_output(const Tls *tls)
{
	return tls->read_awaits_output;
}
