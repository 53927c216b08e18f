/*
 * hooks.h
 *	  Hooks into statements that affect the extension without calling it.
 */
#ifndef STREAM_HOOKS_H
#define STREAM_HOOKS_H

extern void strm_replication_init(void);	/* replication.c */
extern void strm_follower_roles_init(void); /* the same; also without preloading */
extern void strm_capture_init(void);	/* capture_guard.c */
extern void strm_grant_hint_init(void); /* grant_hint.c */

#endif							/* STREAM_HOOKS_H */
