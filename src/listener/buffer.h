/*
 * buffer.h
 *	  Byte queues.  An empty buffer holds no memory, and consumed bytes are wiped.
 */
#ifndef STREAM_LISTENER_BUFFER_H
#define STREAM_LISTENER_BUFFER_H

#include <stdbool.h>
#include <stddef.h>

#define BUFFER_READ_SIZE	((size_t) 16 * 1024)

/* All zero is an empty buffer. */
typedef struct Buffer
{
	char	   *data;
	size_t		length;
	char	   *block;			/* the allocation in which data lies */
	size_t		capacity;
} Buffer;

typedef enum IoResult
{
	IO_DONE,
	IO_AGAIN,
	IO_CLOSED					/* end of input, or an error */
} IoResult;

/* Zeroed memory.  The listener exits if there is none. */
extern void *allocate(size_t size);

extern void buffer_append(Buffer *buffer, const void *data, size_t length);
extern void buffer_append_string(Buffer *buffer, const char *string);
extern void buffer_consume(Buffer *buffer, size_t length);
extern void buffer_clear(Buffer *buffer);

/* Append up to BUFFER_READ_SIZE bytes from a non-blocking socket. */
extern IoResult buffer_read(Buffer *buffer, int fd);

/* Send and consume.  IO_DONE means that the buffer is empty. */
extern IoResult buffer_write(Buffer *buffer, int fd);

#endif							/* STREAM_LISTENER_BUFFER_H */
