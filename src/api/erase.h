/*
 * erase.h
 *	  The transactional part of CALL stream.compact().  The rest is in fold/compact.c.
 */
#ifndef STREAM_API_ERASE_H
#define STREAM_API_ERASE_H

#include "api/api.h"

/*
 * Needs DELETE.  Clears the failure reasons of removed entries, or drops the stream if it has
 * expired.  False: there is no stream left to compact.  The caller commits next.
 */
extern bool api_erase_begin(KeyArg key, StreamRef *ref);

#endif							/* STREAM_API_ERASE_H */
