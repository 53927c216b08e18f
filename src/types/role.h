/*
 * role.h
 *	  The SQL type stream.role.
 */
#ifndef STREAM_ROLE_H
#define STREAM_ROLE_H

/* If it is set and returns true, an unknown role name is an error instead of a warning. */
extern bool (*role_must_exist_hook) (void);

#endif							/* STREAM_ROLE_H */
