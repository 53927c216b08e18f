/*
 * json_normal.h
 *	  Laying out JSON text as jsonb prints it, without building a jsonb.
 */
#ifndef STREAM_JSON_NORMAL_H
#define STREAM_JSON_NORMAL_H

#include "engine/json_scan.h"

/*
 * Gives *json the member order, spacing and numbers of jsonb.  Strings stay as they are written.
 * Returns false for what needs a jsonb: invalid JSON, a repeated name, an extreme number, or an
 * object that is too wide or too deep.
 */
extern bool json_normalize(JsonSpan *json);

#endif							/* STREAM_JSON_NORMAL_H */
