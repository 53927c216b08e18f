/*
 * rights.h
 *	  What a role may do with a stream: its owner and its grants.
 */
#ifndef STREAM_RIGHTS_H
#define STREAM_RIGHTS_H

#include "store/shmem.h"

#define PRIV_SELECT		1		/* read, and what tells about entries */
#define PRIV_INSERT		2		/* add */
#define PRIV_UPDATE		4		/* work with groups */
#define PRIV_DELETE		8		/* delete and trim */
#define PRIV_WRITES		(PRIV_INSERT | PRIV_UPDATE | PRIV_DELETE)
#define PRIV_ALL		(PRIV_SELECT | PRIV_WRITES)
#define PRIV_OWNER		16		/* asked for only: drop, rename, grant */
#define PRIV_ANY		32		/* asked for only, and alone: one of PRIV_ALL */
#define PRIV_DAMAGED	64		/* no privilege: what is asked for can be done to a damaged stream */
#define PRIV_EXPIRED	128		/* no privilege: finds only a stream that has expired */

typedef struct StreamGrant
{
	Oid			role;			/* InvalidOid: all roles (PUBLIC) */
	uint32		mask;			/* of PRIV_ALL, never 0 */
} StreamGrant;

/* The grants of a stream in shared memory: a block that is constant while it
 * is there.  The merge of a set that changes it exchanges it as a whole. */
typedef struct StreamGrants
{
	uint32		n;
	StreamGrant grant[FLEXIBLE_ARRAY_MEMBER];
} StreamGrants;

/* One process's copy: owner and grants of a stream at a moment. */
typedef struct Rights
{
	Oid			owner;
	uint32		version;		/* SharedStream.rights_version then */
	uint32		n;
	uint32		cap;
	StreamGrant *grant;			/* in TopMemoryContext, reused */
} Rights;

/* rights.c: owner and grants */

/* Copy them.  Lock held; cannot fail.  False: there is no room for all, make
 * some with strm_rights_room (r->n says for how many) and try again. */
extern bool strm_rights_copy(SharedStream *ss, Rights *r);
extern void strm_rights_room(Rights *r, uint32 n);	/* may raise; keeps what is there */

/* What is granted to this very role, or with InvalidOid to PUBLIC. */
extern uint32 strm_rights_of(const Rights *r, Oid role);

/* Give or take in a copy.  May raise. */
extern void strm_rights_give(Rights *r, Oid role, uint32 mask);
extern void strm_rights_take(Rights *r, Oid role, uint32 mask);

/* A block with the grants of a copy, 0 if it has none.  False: no memory. */
extern bool strm_rights_block(const Rights *r, ArenaUse use, EngHandle *h);

/* Make these the stream's; the old block is freed.  Lock held exclusive;
 * cannot fail. */
extern void strm_rights_set(SharedStream *ss, Oid owner, EngHandle grants);

/* look.c: the copy of a stream that stays (live, or we have a part in it).
 * Takes the lock. */
extern void strm_rights_read(SharedStream *ss, Rights *r);

#endif							/* STREAM_RIGHTS_H */
