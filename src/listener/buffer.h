/*
 * buffer.h
 *	  Byte queues.  An empty buffer holds no memory, and consumed bytes are wiped.
 *
 * Memory runs out in two steps, so that it does not hit whoever happens to allocate next.  First it
 * is *short*, and the main loop closes the clients that hold most.  If a large buffer cannot grow
 * even so, it *fails*, and its owner closes its client.  Small ones never fail.
 */
#ifndef STREAM_LISTENER_BUFFER_H
#define STREAM_LISTENER_BUFFER_H

#include <stddef.h>

#define BUFFER_READ_SIZE	((size_t) 16 * 1024)
#define BUFFER_LARGE		((size_t) 1024 * 1024)

/* All zero is an empty buffer. */
typedef struct Buffer
{
	char	   *data;
	size_t		length;
	char	   *block;			/* the allocation in which data lies */
	size_t		capacity;
	bool		failed;			/* it takes no more bytes, until buffer_clear */
} Buffer;

typedef enum IoResult
{
	IO_DONE,
	IO_AGAIN,
	IO_CLOSED					/* end of input, or an error */
} IoResult;

/* Set when buffers have grown and memory may be short.  The main loop clears it. */
extern bool memory_is_short;
extern size_t memory_limit;

/* The test point port-in-pieces: sockets are read and written a few bytes at a time. */
extern bool io_in_pieces;

/* Is there enough memory to leave alone a client whose buffers have this capacity? */
extern bool memory_suffices(size_t capacity);

/* Zeroed memory for a small object. */
extern void *allocate(size_t size);

/* The bytes of its memory that it has used. */
extern size_t buffer_held(const Buffer *buffer);

/* Make room for so many more bytes.  Returns false if the buffer has failed. */
extern bool buffer_reserve(Buffer *buffer, size_t length);

/* Replace its first bytes. */
extern void buffer_replace(Buffer *buffer, size_t replaced, const void *data, size_t length);

extern void buffer_append(Buffer *buffer, const void *data, size_t length);
extern void buffer_append_string(Buffer *buffer, const char *string);
extern void buffer_consume(Buffer *buffer, size_t length);
extern void buffer_clear(Buffer *buffer);

/* Append up to BUFFER_READ_SIZE bytes from a non-blocking socket. */
extern IoResult buffer_read(Buffer *buffer, int fd);

/* Send and consume.  IO_DONE means that the buffer is empty. */
extern IoResult buffer_write(Buffer *buffer, int fd);

#endif							/* STREAM_LISTENER_BUFFER_H */
