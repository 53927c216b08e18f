/*
 * idmp.h
 *	  Idempotent producers: which (producer, iid) pair made which entry.
 *
 * The durable memory of a stream that lets a producer repeat an add: a
 * remembered pair gives the id of the entry it made.
 *
 *	1. Producers and iids are strings of any length and any bytes; here they
 *	   are digests of 16 bytes, made outside (sqlfn/xadd.c).  They must come
 *	   from a good hash: the trees rely on it for their shape.
 *	2. A producer's pairs form a line in the order of adding; beyond
 *	   `maxsize` the oldest is forgotten.  A batch, which is the pairs of one transaction,
 *	   never forgets its own, so a line can be longer until the producer's next batch.
 *	3. All pairs of the stream are also in a tree by the id of their entry.  Adding a pair
 *	   whose entry has the time t forgets those with times at or below t - duration.  No clock
 *	   is read: replay forgets the same pairs.  A pair may thus outlive the duration, and it
 *	   is for the caller to compare times (idmp_expired), or to free such pairs by its own
 *	   clock (idmp_expire).  That needs no journal: it changes the result of no add.
 *	4. Pairs of a producer, and producers, are found through digital search
 *	   trees.  These are binary trees whose links are in the objects, branching
 *	   at each depth on that bit of the digest.  Linking and unlinking takes no
 *	   memory and no rebalancing, and no digest lies deeper than it has bits.
 *
 * Adding takes at most two small blocks, which idmp_charge notes; the rest
 * cannot fail.  Locking: the owner's, as for the stream (stream.h).
 */
#ifndef STREAM_IDMP_H
#define STREAM_IDMP_H

#include "idtree.h"

#define IDMP_DIGEST				16

/* Limits of what a stream may be set to, and what it begins with. */
#define IDMP_DURATION_MAX		86400	/* seconds, from 1 */
#define IDMP_DURATION_DEFAULT	100
#define IDMP_MAXSIZE_MAX		10000	/* pairs of a producer, from 1 */
#define IDMP_MAXSIZE_DEFAULT	100 /* as in Redis */
#define IDMP_MAXSIZE_SQL		10000	/* of a stream that SQL creates */

typedef struct IdmpKey
{
	uint8_t		producer[IDMP_DIGEST];
	uint8_t		iid[IDMP_DIGEST];
} IdmpKey;

typedef struct Idmp
{
	/* durable */
	uint32_t	duration;		/* seconds */
	uint32_t	maxsize;
	uint64_t	added;			/* pairs of all time */
	IdTree		by_id;			/* all pairs */
	/* derived */
	EngHandle	producers;		/* root of their tree */
	uint64_t	nproducers;
	uint64_t	npairs;
	uint64_t	stale;			/* expired by the clock, and perhaps still in the stored state */
} Idmp;

extern void idmp_init(Idmp *d);

/* The id of the entry that a pair made. */
extern bool idmp_find(const Arena *a, const Idmp *d, const IdmpKey *key, StreamId *id);

/*
 * The pairs of an entry, one for each call; *at is 0 at first.  False: there are no more.  An entry
 * has several only if its id was used again.
 */
extern bool idmp_next_of(const Arena *a, const Idmp *d, StreamId id, EngHandle *at, IdmpKey *key);

/* Is a pair of this id too old beside an entry with the time `ms`? */
static inline bool
idmp_expired(uint32_t duration, StreamId id, uint64_t ms)
{
	uint64_t	span = (uint64_t) duration * 1000;

	return ms >= span && id.ms <= ms - span;
}

/* Note in c what adding n pairs can allocate at most. */
extern void idmp_charge(ArenaCharge *c, uint32_t n);

/* Remember a pair, and forget what is too old or too many.  A pair that is
 * here already gets the new id and goes to the end of its line.  ENG_EXISTS:
 * it is here with this id.  ENG_NOMEM only without a charge; nothing changed
 * in both cases. */
extern EngStatus idmp_add(Arena *a, Idmp *d, const IdmpKey *key, StreamId id, ArenaUse use);

/* After the last idmp_add of a batch, call this for each of its keys. */
extern void idmp_end_batch(const Arena *a, const Idmp *d, const IdmpKey *key);

/* When the oldest pair expires, in ms; UINT64_MAX: never, or there is none. */
extern uint64_t idmp_expires_at(const Arena *a, const Idmp *d);

/* Forget up to `most` pairs that have expired at `now`.  Returns how many. */
extern uint32_t idmp_expire(Arena *a, Idmp *d, uint64_t now, uint32_t most);

/* Loaded pairs that are not in Idmp.by_id yet.  Starts zeroed. */
typedef struct IdmpLoad
{
	EngHandle	first;
	uint64_t	n;
	uint64_t	min_ms;
	uint64_t	max_ms;
} IdmpLoad;

/*
 * Put back a pair that was saved, behind those put back before.  None is forgotten.
 * ENG_EXISTS: it is here.  Call idmp_load_end before any other function, also after a failure.
 */
extern EngStatus idmp_load(Arena *a, Idmp *d, IdmpLoad *load, const IdmpKey *key, StreamId id,
						   ArenaUse use);
extern void idmp_load_end(const Arena *a, Idmp *d, IdmpLoad *load);

/* Other limits; if they are others, all pairs are forgotten (`added` stays). */
extern void idmp_configure(Arena *a, Idmp *d, uint32_t duration, uint32_t maxsize);

extern void idmp_clear(Arena *a, Idmp *d);	/* forget all pairs */

/* All pairs, those of each producer in the order of its line: fn returns false to stop. */
extern void idmp_each(const Arena *a, const Idmp *d,
					  bool (*fn) (void *arg, const IdmpKey *key, StreamId id), void *arg);

/* Check every invariant; NULL, or which one is broken. */
extern const char *idmp_check(const Arena *a, const Idmp *d);

#endif							/* STREAM_IDMP_H */
