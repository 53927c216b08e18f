/*
 * doorbell.c
 *	  Wake-ups for readers that wait without a backend.  See doorbell.h.
 */
#include "postgres.h"

#include "common/hashfn.h"
#include "miscadmin.h"
#include "storage/proc.h"

#include "store/doorbell.h"

#define WORD_BITS	32
#define WORDS		(DOORBELL_COUNT / WORD_BITS)

typedef struct Doorbells
{
	pg_atomic_uint32 collector; /* its process number + 1; 0: none yet */
	pg_atomic_uint32 armed[WORDS];
	pg_atomic_uint32 rung[WORDS];
} Doorbells;

typedef struct DoorbellsShared
{
	pg_atomic_uint32 ever_armed;	/* until then, a change need not hash its stream's name */
	Doorbells	sets[DOORBELL_SETS];
} DoorbellsShared;

static DoorbellsShared *shared;

Size
strm_doorbells_size(void)
{
	return sizeof(DoorbellsShared);
}

void
strm_doorbells_init(void *place, bool found)
{
	shared = place;
	if (found)
		return;
	pg_atomic_init_u32(&shared->ever_armed, 0);
	for (int set = 0; set < DOORBELL_SETS; set++)
	{
		Doorbells  *doorbells = &shared->sets[set];

		pg_atomic_init_u32(&doorbells->collector, 0);
		for (int i = 0; i < WORDS; i++)
		{
			pg_atomic_init_u32(&doorbells->armed[i], 0);
			pg_atomic_init_u32(&doorbells->rung[i], 0);
		}
	}
}

static uint16
hash_stream(Oid database, const char *name, uint32 len)
{
	return (uint16) hash_bytes_extended((const unsigned char *) name, (int) len, database);
}

static uint32
bit_of(uint16 doorbell)
{
	return 1U << (doorbell % WORD_BITS);
}

uint16
strm_doorbell_of(const char *name, uint32 len)
{
	return hash_stream(MyDatabaseId, name, len);
}

void
strm_doorbell_arm(DoorbellSet set, uint16 doorbell)
{
	pg_atomic_write_u32(&shared->ever_armed, 1);
	(void) pg_atomic_fetch_or_u32(&shared->sets[set].armed[doorbell / WORD_BITS], bit_of(doorbell));
}

static void
ring_if_armed(Doorbells *doorbells, uint16 doorbell)
{
	pg_atomic_uint32 *armed = &doorbells->armed[doorbell / WORD_BITS];
	uint32		collector;

	if ((pg_atomic_read_u32(armed) & bit_of(doorbell)) == 0)
		return;
	(void) pg_atomic_fetch_and_u32(armed, ~bit_of(doorbell));
	(void) pg_atomic_fetch_or_u32(&doorbells->rung[doorbell / WORD_BITS], bit_of(doorbell));
	collector = pg_atomic_read_u32(&doorbells->collector);
	if (collector != 0)
		strm_wake_proc((int) collector - 1);
}

/*
 * The caller took the stream's lock, which is a memory barrier, after its change became visible to
 * new snapshots.  So a reader that arms the doorbell too late for this sees the change itself.
 */
void
strm_doorbell_ring(SharedStream *ss)
{
	uint16		doorbell;

	AssertLocked(ss);
	if (pg_atomic_read_u32(&shared->ever_armed) == 0 || ss->name == 0)
		return;
	doorbell = hash_stream(STRM_PTR(Db, ss->db)->dboid, STRM_PTR(char, ss->name), ss->name_len);
	for (int set = 0; set < DOORBELL_SETS; set++)
		ring_if_armed(&shared->sets[set], doorbell);
}

void
strm_doorbells_subscribe(DoorbellSet set)
{
	(void) pg_atomic_exchange_u32(&shared->sets[set].collector, MyProcNo() + 1);
}

void
strm_doorbells_collect(DoorbellSet set, void (*visit) (uint16 doorbell))
{
	Doorbells  *doorbells = &shared->sets[set];

	for (int word = 0; word < WORDS; word++)
	{
		uint32		rung;

		if (pg_atomic_read_u32(&doorbells->rung[word]) == 0)
			continue;
		rung = pg_atomic_exchange_u32(&doorbells->rung[word], 0);
		for (int bit = 0; bit < WORD_BITS; bit++)
		{
			if ((rung & (1U << bit)) != 0)
				visit((uint16) (word * WORD_BITS + bit));
		}
	}
}
