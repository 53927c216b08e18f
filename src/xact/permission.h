/*
 * permission.h
 *	  Reporting that a role lacks privileges on a stream.  The checks are in xact.h.
 */
#ifndef STREAM_PERMISSION_H
#define STREAM_PERMISSION_H

/* Inside ereport, adds the hint for a role that strm_allowed has refused `need`. */
extern int	errhint_privileges(uint32 need);

#endif							/* STREAM_PERMISSION_H */
