/*
 * refusal.h
 *	  The error for a write to the extension's tables while streams are in use.
 */
#ifndef STREAM_REFUSAL_H
#define STREAM_REFUSAL_H

#include "commands/trigger.h"

#include "compat.h"

/* Raises 55000, with advice that fits the statement that has fired the guard trigger. */
pg_noreturn extern void refuse_outside_write(const TriggerData *data);

#endif							/* STREAM_REFUSAL_H */
