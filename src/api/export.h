/*
 * export.h
 *	  Moving a stream between databases with what the payload of DUMP cannot hold.
 */
#ifndef STREAM_API_EXPORT_H
#define STREAM_API_EXPORT_H

#include "api/api.h"

/*
 * Needs SELECT.  42704: the stream is missing; 54000: the result would exceed 1 GB; 55000: this
 * transaction has changed the stream; 55006: another one is changing its name or groups.
 */
extern bytea *api_export(KeyArg key);

/* Needs what RESTORE and the declarations need.  42710: the stream exists; 22P03: bad input. */
extern void api_import(KeyArg key, const char *bytes, Size len, bool replace);

/* Raise a WARNING if the stream has anything that DUMP leaves out and an export keeps. */
extern void api_warn_of_dump(KeyArg key);

#endif							/* STREAM_API_EXPORT_H */
