/*
 * places.c
 *	  The places that a long count has looked up.
 */
#include "postgres.h"

#include "utils/hsearch.h"
#include "utils/memutils.h"

#include "shelf/places.h"

#define PLACES_FIRST	1024

/* Without padding, because it is hashed as bytes. */
typedef struct PlaceKey
{
	int64		id;
	uint64		as_of;
	StreamId	at;
} PlaceKey;

typedef struct Place
{
	PlaceKey	key;
	uint64		place;
} Place;

bool		places_in_use;

static MemoryContext context;
static HTAB *known;
static WantedPlaces wanted;

static void
begin(void)
{
	HASHCTL		control = {.keysize = sizeof(PlaceKey), .entrysize = sizeof(Place)};

	if (context == NULL)
		context = AllocSetContextCreate(TopMemoryContext, "stream places", ALLOCSET_DEFAULT_SIZES);
	control.hcxt = context;
	known = hash_create("stream places", PLACES_FIRST, &control,
						HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	places_in_use = true;
}

void
places_want(SharedStream *ss, StreamId at)
{
	AssertLocked(ss);
	if (!places_in_use)
		begin();

	/* An error may have left another stream's list behind. */
	if (wanted.ss != ss || wanted.id != ss->id)
	{
		StreamId   *room = MemoryContextAlloc(context, PLACES_FIRST * sizeof(StreamId));

		wanted = (WantedPlaces) {.ss = ss, .id = ss->id, .at = room, .cap = PLACES_FIRST};
	}
	GROW(wanted.at, wanted.n, wanted.cap, 1);
	APPEND(wanted.at, wanted.n, wanted.cap) = at;
}

WantedPlaces
places_take_wanted(void)
{
	WantedPlaces taken = wanted;

	wanted = (WantedPlaces) {0};
	return taken;
}

void
places_put(int64 id, uint32 as_of, StreamId at, uint64 place)
{
	PlaceKey	key = {id, as_of, at};

	StrmAssert(places_in_use);
	((Place *) hash_search(known, &key, HASH_ENTER, NULL))->place = place;
}

bool
places_get(int64 id, uint32 as_of, StreamId at, uint64 *place)
{
	PlaceKey	key = {id, as_of, at};
	const Place *found = places_in_use ? hash_search(known, &key, HASH_FIND, NULL) : NULL;

	if (found != NULL)
		*place = found->place;
	return found != NULL;
}

void
places_clear(void)
{
	StrmAssert(places_in_use);
	MemoryContextReset(context);
	wanted = (WantedPlaces) {0};
	places_in_use = false;
}
