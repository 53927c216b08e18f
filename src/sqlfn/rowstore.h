/*
 * rowstore.h
 *	  Rows that a function gives, kept until the query asks for them.
 *
 * The server has a tuple store for that, which costs as much as some rows of a short
 * answer.  Here rows lie in memory as they are, up to work_mem, and only what comes after
 * that in a tuple store.
 */
#ifndef STREAM_ROWSTORE_H
#define STREAM_ROWSTORE_H

#include "postgres.h"

#include "nodes/execnodes.h"
#include "utils/tuplestore.h"

typedef struct RowStore
{
	ReturnSetInfo rsinfo;		/* what the function is given; first in this struct */
	MemoryContext context;
	int			n;				/* rows in memory */
	int			cap;
	Datum	   *values;			/* [n * columns] */
	bool	   *nulls;
	Size		bytes;			/* of what values point to */
	char	   *block;			/* where the next goes */
	Size		left;
	Tuplestorestate *more;		/* NULL: none */
	TupleTableSlot *slot;		/* for that */
	int			next;			/* to be read */
	int			position;		/* the number of the row read last */
	int		   *furthest;		/* if not NULL, gets the highest position */
} RowStore;

/* Functions begin and give rows by these, into the server's tuple store or ours. */
extern void rowstore_begin(FunctionCallInfo fcinfo);
extern void rowstore_put(ReturnSetInfo *rsinfo, const Datum *values, const bool *nulls);

/* The columns of a row in memory. */
typedef struct RowPlace
{
	Datum	   *values;
	bool	   *nulls;
} RowPlace;

/*
 * Adds a row that the caller fills in, which saves copying it.  Returns `bytes` of aligned memory
 * for what its values point to, or NULL if the row must go through rowstore_put.
 */
extern void *rowstore_place(ReturnSetInfo *rsinfo, Size bytes, RowPlace *row);

/* If the rows go into a RowStore, have it count how many of them are read. */
extern void rowstore_count(ReturnSetInfo *rsinfo, int *furthest);

/* desc and slot outlast the context. */
extern void rowstore_open(RowStore *s, MemoryContext context, TupleDesc desc, TupleTableSlot *slot);

/* Allow reading backward.  Must precede the first row. */
extern void rowstore_scroll(RowStore *s);
extern bool rowstore_next(RowStore *s, bool forward, Datum *values, bool *nulls);
extern void rowstore_again(RowStore *s);	/* from the first row */
extern void rowstore_close(RowStore *s);

#endif							/* STREAM_ROWSTORE_H */
