/*
 * crash_marks.c
 *	  Which job was running in a handler process that crashed.
 *
 * A crash resets shared memory and rolls the delivery back, so it counts as no attempt, and the
 * server would run the job again at once.  Each process therefore notes its job in a mapped file,
 * which outlives a crash of the server.  It is never synced: a power failure is no job's fault.
 * A process that is only told to quit removes its mark.  At each start, the postmaster turns the
 * marks that are left into strikes.
 */
#include "postgres.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/hashfn.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "postmaster/interrupt.h"
#include "storage/fd.h"
#include "storage/ipc.h"

#include "handler/handler.h"

#define MARKS_FILE		PG_STAT_TMP_DIR "/stream_handlers"
#define STRIKES			64
#define CRASHES_MAX		2

typedef struct JobMark
{
	uint64		group;			/* a hash of its database and names; 0: none */
	StreamId	lo;
	StreamId	hi;
	uint32		crashes;		/* of a strike */
} JobMark;

typedef struct Marks
{
	JobMark		running[HANDLER_PROCESSES_MAX];
	JobMark		strikes[STRIKES];	/* a ring */
	uint32		nstrikes;
} Marks;

static Marks *marks;
static volatile JobMark *mine;
static uint64 my_group;
static shmem_startup_hook_type previous_startup;

static void
strike(const JobMark *mark)
{
	uint32		next = marks->nstrikes % STRIKES;

	for (JobMark *s = marks->strikes; s < marks->strikes + STRIKES; s++)
	{
		if (memcmp(s, mark, offsetof(JobMark, crashes)) == 0)
		{
			s->crashes++;
			return;
		}
	}
	marks->strikes[next] = (JobMark) {mark->group, mark->lo, mark->hi, 1};
	marks->nstrikes++;
}

/* The file is written out first, so that a full disk cannot cause a fault in the mapping. */
static Marks *
map_marks(void)
{
	static const Marks empty;
	int			fd = BasicOpenFile(MARKS_FILE, O_RDWR | O_CREAT);
	void	   *map = MAP_FAILED;

	if (fd >= 0 && (lseek(fd, 0, SEEK_END) == sizeof(Marks) ||
					pwrite(fd, &empty, sizeof(Marks), 0) == sizeof(Marks)))
		map = mmap(NULL, sizeof(Marks), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (map == MAP_FAILED)
		ereport(LOG,
				(errcode_for_file_access(), errmsg("could not map file \"%s\": %m", MARKS_FILE),
				 errdetail("A job whose handler crashes the server is retried without limit.")));
	if (fd >= 0)
		close(fd);
	return map != MAP_FAILED ? map : NULL;
}

static void
count_crashes(void)
{
	if (previous_startup != NULL)
		previous_startup();
	if (IsUnderPostmaster)
		return;
	if (marks == NULL)
		marks = map_marks();
	for (int i = 0; marks != NULL && i < HANDLER_PROCESSES_MAX; i++)
	{
		if (marks->running[i].group != 0)
			strike(&marks->running[i]);
		marks->running[i].group = 0;
	}
}

void
crash_marks_init(void)
{
	previous_startup = shmem_startup_hook;
	shmem_startup_hook = count_crashes;
}

static void
on_quit(SIGNAL_ARGS)
{
	crash_unmark();
	SignalHandlerForCrashExit(SIGNAL_VALUES);
}

static void
on_exit_unmark(int code, Datum arg)
{
	crash_unmark();
}

void
crash_marks_attach(int slot)
{
	mine = marks != NULL ? &marks->running[slot] : NULL;
	pqsignal(SIGQUIT, on_quit);
	on_shmem_exit(on_exit_unmark, (Datum) 0);
}

void
crash_marks_group(GroupRef group)
{
	uint64		hash = hash_bytes_extended((const uint8 *) group.key.name, group.key.len,
										   MyDatabaseId);

	my_group = hash_bytes_extended((const uint8 *) group.name.name, group.name.len, hash) | 1;
}

void
crash_mark(StreamId lo, StreamId hi)
{
	if (mine != NULL)
		*mine = (JobMark) {my_group, lo, hi};
}

void
crash_unmark(void)
{
	if (mine != NULL)
		mine->group = 0;
}

static bool
covers(const JobMark *s, StreamId id)
{
	return s->group == my_group && sid_cmp(id, s->lo) >= 0 && sid_cmp(id, s->hi) <= 0;
}

CrashVerdict
crash_verdict(StreamId id)
{
	CrashVerdict verdict = CRASH_NONE;

	for (uint32 i = 0; mine != NULL && i < Min(marks->nstrikes, STRIKES); i++)
	{
		const JobMark *s = &marks->strikes[i];

		if (!covers(s, id))
			continue;
		if (s->crashes >= CRASHES_MAX && sid_cmp(s->lo, s->hi) == 0)
			return CRASH_GUILTY;
		verdict = CRASH_ALONE;
	}
	return verdict;
}

/* So that a redrive gives the job new chances. */
void
crash_forget(StreamId id)
{
	for (uint32 i = 0; mine != NULL && i < STRIKES; i++)
	{
		JobMark    *s = &marks->strikes[i];

		if (covers(s, id) && sid_cmp(s->lo, s->hi) == 0)
			s->group = 0;
	}
}
