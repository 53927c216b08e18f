/*
 * buffer.c
 *	  Byte queues.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>

#include <openssl/crypto.h>

#include "listener/buffer.h"
#include "listener/log.h"

/* Large buffers leave the first to all else.  With less than the second, memory is short. */
#define MEMORY_KEPT		((size_t) 16 * 1024 * 1024)
#define MEMORY_AMPLE	((size_t) 64 * 1024 * 1024)
#define PROBE_EVERY		((size_t) 4 * 1024 * 1024)

#define PIECE_MAX		48

bool		memory_is_short;
size_t		memory_limit;
bool		io_in_pieces;

static size_t held;
static size_t allocated;
static size_t probed_at;		/* the least that was allocated since the last probe */

static bool
is_available(size_t size)
{
	void	   *memory = mmap(NULL, size, PROT_READ | PROT_WRITE,
							  MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	return memory != MAP_FAILED && munmap(memory, size) == 0;
}

bool
memory_suffices(size_t capacity)
{
	return is_available(capacity >= BUFFER_LARGE ? MEMORY_AMPLE : MEMORY_KEPT);
}

void *
allocate(size_t size)
{
	void	   *memory = calloc(1, size);

	if (memory == NULL)
		log_fatal("Redis listener is out of memory");
	return memory;
}

size_t
buffer_held(const Buffer *buffer)
{
	return buffer->block != NULL ? (size_t) (buffer->data - buffer->block) + buffer->length : 0;
}

static void
release(Buffer *buffer)
{
	held -= buffer_held(buffer);
	allocated -= buffer->capacity;
	if (probed_at > allocated)
		probed_at = allocated;
	free(buffer->block);
	*buffer = (Buffer) {.failed = buffer->failed};
}

bool
buffer_reserve(Buffer *buffer, size_t length)
{
	size_t		capacity = 2 * buffer->length + length + 64;
	Buffer		grown = {.length = buffer->length, .capacity = capacity};

	if (buffer->failed || buffer_held(buffer) + length <= buffer->capacity)
		return !buffer->failed;
	if (capacity < BUFFER_LARGE || is_available(capacity + MEMORY_KEPT))
		grown.block = malloc(capacity);
	if (grown.block == NULL && capacity < BUFFER_LARGE)
		log_fatal("Redis listener is out of memory");
	if (grown.block == NULL)
	{
		buffer->failed = true;
		return false;
	}
	grown.data = grown.block;
	if (buffer->length > 0)
		memcpy(grown.data, buffer->data, buffer->length);
	buffer_clear(buffer);
	*buffer = grown;
	held += grown.length;
	allocated += capacity;
	if (allocated >= probed_at + PROBE_EVERY)
	{
		probed_at = allocated;
		memory_is_short |= !is_available(MEMORY_AMPLE);
	}
	return true;
}

void
buffer_append(Buffer *buffer, const void *data, size_t length)
{
	if (length == 0 || !buffer_reserve(buffer, length))
		return;
	memcpy(buffer->data + buffer->length, data, length);
	buffer->length += length;
	held += length;
	memory_is_short |= held > memory_limit;
}

void
buffer_replace(Buffer *buffer, size_t replaced, const void *data, size_t length)
{
	Buffer		result = {.failed = buffer->failed};

	(void) buffer_reserve(&result, buffer->length - replaced + length);
	buffer_append(&result, data, length);
	buffer_append(&result, buffer->data + replaced, buffer->length - replaced);
	buffer_clear(buffer);
	*buffer = result;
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
		release(buffer);
}

void
buffer_clear(Buffer *buffer)
{
	buffer_consume(buffer, buffer->length);
	buffer->failed = false;
}

static IoResult
failure(void)
{
	return errno == EAGAIN || errno == EINTR ? IO_AGAIN : IO_CLOSED;
}

static size_t
io_size(size_t size)
{
	static size_t calls;
	size_t		piece = io_in_pieces ? 1 + calls++ * 7 % PIECE_MAX : size;

	return piece < size ? piece : size;
}

IoResult
buffer_read(Buffer *buffer, int fd)
{
	char		chunk[BUFFER_READ_SIZE];
	ssize_t		n = recv(fd, chunk, io_size(sizeof(chunk)), MSG_DONTWAIT);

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
		ssize_t		n = send(fd, buffer->data, io_size(buffer->length), MSG_DONTWAIT);

		if (n < 0)
			return failure();
		buffer_consume(buffer, n);
	}
	return IO_DONE;
}
