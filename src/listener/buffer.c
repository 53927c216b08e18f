/*
 * buffer.c
 *	  Byte queues.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include <openssl/crypto.h>

#include "listener/buffer.h"
#include "listener/log.h"

void *
allocate(size_t size)
{
	void	   *memory = calloc(1, size);

	if (memory == NULL)
		log_fatal("Redis listener is out of memory");
	return memory;
}

void
buffer_append(Buffer *buffer, const void *data, size_t length)
{
	size_t		needed = buffer->length + length;

	if (length == 0)
		return;
	if (buffer->block == NULL ||
		(size_t) (buffer->data - buffer->block) + needed > buffer->capacity)
	{
		Buffer		grown = {.length = buffer->length, .capacity = needed + buffer->length + 64};

		grown.data = grown.block = allocate(grown.capacity);
		if (buffer->length > 0)
			memcpy(grown.data, buffer->data, buffer->length);
		buffer_clear(buffer);
		*buffer = grown;
	}
	memcpy(buffer->data + buffer->length, data, length);
	buffer->length = needed;
}

void
buffer_append_string(Buffer *buffer, const char *string)
{
	buffer_append(buffer, string, strlen(string));
}

void
buffer_consume(Buffer *buffer, size_t length)
{
	if (length > 0)
	{
		OPENSSL_cleanse(buffer->data, length);
		buffer->data += length;
		buffer->length -= length;
	}
	if (buffer->length == 0)
	{
		free(buffer->block);
		*buffer = (Buffer) {0};
	}
}

void
buffer_clear(Buffer *buffer)
{
	buffer_consume(buffer, buffer->length);
}

static IoResult
failure(void)
{
	return errno == EAGAIN || errno == EINTR ? IO_AGAIN : IO_CLOSED;
}

IoResult
buffer_read(Buffer *buffer, int fd)
{
	char		chunk[BUFFER_READ_SIZE];
	ssize_t		n = recv(fd, chunk, sizeof(chunk), MSG_DONTWAIT);

	if (n <= 0)
		return n == 0 ? IO_CLOSED : failure();
	buffer_append(buffer, chunk, n);
	OPENSSL_cleanse(chunk, n);
	return IO_DONE;
}

IoResult
buffer_write(Buffer *buffer, int fd)
{
	while (buffer->length > 0)
	{
		ssize_t		n = send(fd, buffer->data, buffer->length, MSG_DONTWAIT);

		if (n < 0)
			return failure();
		buffer_consume(buffer, n);
	}
	return IO_DONE;
}
