/*
 * letter_count.c
 *	  Counting the dead letters of all groups that share a dead-letter queue, in one pass.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "utils/hsearch.h"

#include "api/jobs.h"
#include "api/letter.h"

/* A tally without a sender marks a queue as counted. */
typedef struct TallyKey
{
	int64		queue;
	LetterSender sender;
} TallyKey;

typedef struct Tally
{
	TallyKey	key;
	int64		letters;
} Tally;

struct LetterCounts
{
	HTAB	   *tallies;
};

LetterCounts *
api_letter_counts(MemoryContext context)
{
	HASHCTL		ctl = {.keysize = sizeof(TallyKey), .entrysize = sizeof(Tally), .hcxt = context};
	LetterCounts *counts = MemoryContextAlloc(context, sizeof(LetterCounts));

	counts->tallies = hash_create("stream dead letters", 16, &ctl,
								  HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	return counts;
}

static Tally *
tally(LetterCounts *counts, TallyKey key)
{
	bool		found;
	Tally	   *t = hash_search(counts->tallies, &key, HASH_ENTER, &found);

	if (!found)
		t->letters = 0;
	return t;
}

static void
count_queue(LetterCounts *counts, Target *dead)
{
	Reader	   *reader = reader_open(dead, STREAMID_MIN, STREAMID_MAX, false, 0);
	TallyKey	key = {.queue = dead->stored_id};
	NodeEntry	e;

	while (reader_next(reader, &e))
	{
		CHECK_FOR_INTERRUPTS();
		if (letter_sender(&e, &key.sender))
			tally(counts, key)->letters++;
	}
	reader_close(reader);
}

int64
letter_count(LetterCounts *counts, Target *dead, GroupRef group)
{
	TallyKey	key = {.queue = dead->stored_id};

	if (tally(counts, key)->letters++ == 0)
		count_queue(counts, dead);
	key.sender.stream = letter_name_hash(group.key.name, group.key.len);
	key.sender.group = letter_name_hash(group.name.name, group.name.len);
	return tally(counts, key)->letters;
}
