/*
 * pl_statement.h
 *	  What the PL/pgSQL statement that is starting a query will do with its rows.
 */
#ifndef STREAM_PL_STATEMENT_H
#define STREAM_PL_STATEMENT_H

extern void pl_statement_init(void);

/* Is the query run by EXECUTE ... INTO, which asks for all rows and uses the first? */
extern bool pl_statement_uses_first_row(void);

/* Is the cursor fetched by a FOR loop that only passes its rows on with RETURN NEXT? */
extern bool pl_statement_returns_rows(void);

#endif							/* STREAM_PL_STATEMENT_H */
