/*
 * entries.h
 *	  Lists of ids and the entries that they name.  Not for front ends.
 */
#ifndef STREAM_API_ENTRIES_H
#define STREAM_API_ENTRIES_H

#include "api/api.h"

/* Ids in order, each once. */
typedef struct IdsArg
{
	StreamId   *ids;
	int			n;
} IdsArg;

extern IdsArg sorted_ids(const StreamIds *list);

/*
 * The same where an id that is given twice is worked on twice, as Redis does.
 * Commands want ids in order and each once.  So there are rounds: first all
 * ids, then those that are given once more, and so on.
 *
 *	given	 7 5 7 9	ids 5 7 9, place 1 0 3; then ids 7, place 2
 */
typedef struct IdRounds
{
	StreamId   *ids;			/* of this round */
	int		   *place;			/* where each was given */
	int			n;				/* 0: there is no more */
	int			left;			/* in the rounds after */
	int			ngiven;
} IdRounds;

extern IdRounds id_rounds(const StreamIds *list);
extern bool next_round(IdRounds *r);	/* false: that was the last */

/* An array of n results, all -1. */
extern int32 *no_results(int n);

/*
 * Entries found by id, one after another.  Ascending ids are read in one go, and
 * the nodes between them are skipped.  For an id below the one before, reading
 * begins again.
 */
typedef struct EntryFinder
{
	Target	   *t;
	Reader	   *reader;			/* NULL: none open */
	StreamId	hi;				/* where it ends */
	StreamId	at;				/* asked for last */
	NodeEntry	e;				/* its newest */
	bool		has;
} EntryFinder;

/* The entry of that id, valid until the next call; NULL: there is none.  hi
 * and want: how far the ids to be asked for next go on in order, and how many
 * they are. */
extern const NodeEntry *finder_get(EntryFinder *f, StreamId id, StreamId hi, int64 want);
extern void finder_end(EntryFinder *f);

/* The entries of a list of given ones. */
typedef struct GivenWalk
{
	const GivenList *list;
	int			next;
	int			run_end;		/* ids up to here are in order */
	EntryFinder finder;
} GivenWalk;

extern void given_walk(GivenWalk *w, Target *t, const GivenList *list);

/* The next one, and its entry or NULL if that is not there (any more). */
extern bool given_next(GivenWalk *w, const Given **g, const NodeEntry **e);

#endif							/* STREAM_API_ENTRIES_H */
