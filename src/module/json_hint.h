/*
 * json_hint.h
 *	  A hint for queries that treat fields as jsonb.
 */
#ifndef STREAM_JSON_HINT_H
#define STREAM_JSON_HINT_H

extern void hint_at_unpack_json(ErrorData *e);

#endif							/* STREAM_JSON_HINT_H */
