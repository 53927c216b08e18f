/*
 * windows.h
 *	  A range that a join reads once for each outer row, between inequalities on the id or time.
 */
#ifndef STREAM_WINDOWS_H
#define STREAM_WINDOWS_H

#include "plan/where.h"
#include "scan/callscan.h"

/* --- planning --- */

/*
 * Turns a parameterized path, with the rows and cost of the whole range, into one for a window.
 * w has the join's bounds, and window is the fraction of the range that they are expected to leave.
 */
extern Path *windows_path(PlannerInfo *root, Path *scan, const Where *w, double window);

/* --- running --- */

typedef struct Windows Windows;

/* Puts the columns of the next entry into the slot, which is empty.  Returns false at the end. */
typedef bool (*ReadRow) (CallScan *base, TupleTableSlot *slot);

/*
 * fixed lists the expressions that bound all windows alike.  Returns NULL if the rows that pass the
 * scan's filter cannot be stored.
 */
extern Windows *windows_begin(CallScan *base, WhereScan *scan, List *fixed, ReadRow read_row);

/* If a review is due, call windows_review with the scan rewound and within its fixed bounds. */
extern bool windows_need_review(const Windows *w);
extern void windows_review(Windows *w);

/* Starts a window.  Returns true if its rows come from windows_read instead of the stream. */
extern bool windows_next(Windows *w);
extern bool windows_read(Windows *w, TupleTableSlot *slot);

/* Forgets the stored rows if the filter or a fixed bound depends on a changed parameter. */
extern void windows_rescan(Windows *w, const Bitmapset *changed);

/* Forgets them in any case.  This must precede a reset of the scan's context. */
extern void windows_reset(Windows *w);

extern void windows_explain(const Windows *w, struct ExplainState *es);

#endif							/* STREAM_WINDOWS_H */
