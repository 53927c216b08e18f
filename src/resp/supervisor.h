/*
 * supervisor.h
 *	  The background worker that runs the listener program.
 */
#ifndef STREAM_RESP_SUPERVISOR_H
#define STREAM_RESP_SUPERVISOR_H

extern void supervisor_register(void);

#endif							/* STREAM_RESP_SUPERVISOR_H */
