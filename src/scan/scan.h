/*
 * scan.h
 *	  Planner hooks for calls of our functions in FROM.
 */
#ifndef STREAM_SCAN_H
#define STREAM_SCAN_H

extern void strm_view_scope_init(void); /* view_scope.c */
extern void strm_jobs_scan_init(void);	/* jobs.c */
extern void strm_scan_init(void);	/* scan.c */
extern void strm_feed_init(void);	/* feed.c */

#endif							/* STREAM_SCAN_H */
