/*
 * errors.h
 *	  Classifying the errors of commands, for front ends whose protocol has its own error texts.
 */
#ifndef STREAM_API_ERRORS_H
#define STREAM_API_ERRORS_H

#include "api/api.h"

typedef enum ApiError
{
	API_ERROR_OTHER,
	API_NO_STREAM,
	API_NO_GROUP,
	API_STREAM_EXISTS,
	API_GROUP_EXISTS,
	API_ID_ZERO,
	API_ID_TOO_LOW,
	API_IDS_EXHAUSTED,
	API_BELOW_GIVEN_DELETED,	/* this and the next three: XSETID */
	API_BELOW_DELETED,
	API_BELOW_LAST_ENTRY,
	API_BELOW_LENGTH,
	API_BAD_CHECKSUM,			/* of a dump */
	API_BAD_PAYLOAD,
	API_WRONG_TYPE,				/* of a side key */
	API_DENIED,
	API_READ_ONLY,
	API_OUT_OF_MEMORY,
	API_TRANSIENT,				/* the transaction may succeed if it is repeated */
	API_CANCELED,
	API_INTERNAL				/* a fault of the server, which belongs in the log */
} ApiError;

extern ApiError api_error_kind(const ErrorData *error);

/* Run work(arg) in a subtransaction.  Returns NULL, or the error that rolled it back. */
static inline ErrorData *
api_try(void (*work) (void *arg), void *arg)
{
	return strm_try(work, arg);
}

#endif							/* STREAM_API_ERRORS_H */
