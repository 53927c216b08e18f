/*
 * execute_into.h
 *	  Recognizing the query of a PL/pgSQL EXECUTE ... INTO.
 */
#ifndef STREAM_EXECUTE_INTO_H
#define STREAM_EXECUTE_INTO_H

extern void execute_into_init(void);

/* Will only the first row be used of the query that SPI is starting? */
extern bool execute_into_is_caller(void);

#endif							/* STREAM_EXECUTE_INTO_H */
