/*
 * own_function.h
 *	  Recognizing the extension's functions.
 */
#ifndef STREAM_HEAP_OWN_FUNCTION_H
#define STREAM_HEAP_OWN_FUNCTION_H

#include "catalog/namespace.h"
#include "utils/lsyscache.h"

/* Nothing locks a function or its schema, so either may have been dropped.  That means false. */
static inline bool
is_own_function(Oid function, const char *name)
{
	const char *actual = get_func_name(function);
	Oid			schema = get_func_namespace(function);

	return actual != NULL && strcmp(actual, name) == 0 && OidIsValid(schema) &&
		schema == get_namespace_oid("stream", true);
}

#endif							/* STREAM_HEAP_OWN_FUNCTION_H */
