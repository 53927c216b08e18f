/*
 * layout.h
 *	  Checking that a table is still as the library's code expects it.
 *
 * The library forms and deforms rows by position, in arrays of a fixed size, and maintains most
 * indexes as the server does those of its catalogs.  Another column or an expression index would
 * crash it.  module/table_guards.c refuses to create them, but earlier releases did not.
 *
 * All checks raise 55000.
 */
#ifndef STREAM_HEAP_LAYOUT_H
#define STREAM_HEAP_LAYOUT_H

#include "utils/relcache.h"

#define LAYOUT_COLUMNS_MAX	12

typedef struct Layout
{
	int			columns;
	int16		length[LAYOUT_COLUMNS_MAX]; /* of each column, as in pg_attribute.attlen */
	bool		any_width;		/* the library's code leaves added columns alone */
} Layout;

/* Can the layout's columns be read singly?  Further ones are ignored. */
extern void layout_check_readable(Relation rel, const Layout *layout);

/* The table must never have had more columns than this. */
extern void layout_check_width(Relation rel, int columns);

/* Both, so that whole rows can be formed and deformed.  Only the first with any_width. */
extern void layout_check(Relation rel, const Layout *layout);

/* Would the library have to evaluate an index expression of the extension's table of that name? */
extern bool layout_bars_expressions(const char *table);

/* Does the library add its rows to that table's indexes? */
extern bool layout_maintains_indexes(const char *table);

/* Can rows be inserted into the table's indexes? */
extern void layout_check_indexes(Relation rel);

#endif							/* STREAM_HEAP_LAYOUT_H */
