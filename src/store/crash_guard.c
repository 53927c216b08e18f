/*
 * crash_guard.c
 *	  Counting the crashes that happen while a stream is rebuilt from its stored data.
 *
 * Each restart replays the same rows, so a bug that one of them triggers would crash the server
 * for ever.
 *
 *	1. Code that decodes a stream's state or replays its change sets runs under a guard.
 *	2. If the process aborts or faults there, its signal handler appends a record to the stream's
 *	   crash file.  Nothing is written in advance, so a kill or a power failure leaves no trace.
 *	3. Once the file has CRASHES_MAX records, loads treat the stream as corrupt.  A single crash may
 *	   have had another cause, so the file is deleted when the stream has loaded.
 *
 * A record is the XLogRecPtr that a standby had replayed, or 0 on a primary.  A restarted standby
 * can load the stream before it has that row again, which proves nothing.
 *
 * A file works on a standby too, and outlives a postmaster with restart_after_crash = off.  Its
 * name has the library's checksum, so any other build tries again.  Base backups omit the
 * directory.  The file is not synced, since losing it only costs further crashes.
 */
#include "postgres.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "commands/dbcommands.h"
#include "common/file_perm.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "port/pg_crc32c.h"
#include "storage/fd.h"
#include "storage/ipc.h"
#include "utils/lsyscache.h"

#include "store/crash_guard.h"

#define CRASHES_MAX			2
#define FILE_PREFIX			PG_STAT_TMP_DIR "/stream_crashes_%u_"
#define SIGNAL_STACK_BYTES	(128 * 1024)

static const int crash_signals[] = {SIGABRT, SIGSEGV, SIGBUS, SIGILL};
static struct sigaction previous_actions[lengthof(crash_signals)];
static pg_crc32c library_checksum;

/* --- crash files --- */

/* If the library cannot be read, only its version tells it from others. */
void
crash_guard_init(void)
{
	Dl_info		library;
	int			fd = dladdr(crash_signals, &library) ? open(library.dli_fname, O_RDONLY) : -1;
	char		buffer[BLCKSZ];
	ssize_t		n;

	INIT_CRC32C(library_checksum);
	COMP_CRC32C(library_checksum, STREAM_VERSION, strlen(STREAM_VERSION));
	while (fd >= 0 && (n = read(fd, buffer, sizeof(buffer))) > 0)
		COMP_CRC32C(library_checksum, buffer, n);
	FIN_CRC32C(library_checksum);
	if (fd >= 0)
		close(fd);
}

/* Safe in a signal handler: the server's own snprintf takes no lock or memory for integers. */
static char *
file_path(char path[MAXPGPATH], const Db *db, int64 stored_id)
{
	snprintf(path, MAXPGPATH, FILE_PREFIX "%u_%08x_%lld", db->dboid, db->catalog, library_checksum,
			 (long long) stored_id);
	return path;
}

/* The paths of this database's crash files. */
static List *
list_files(void)
{
	char	   *prefix = psprintf(FILE_PREFIX, MyDatabaseId);
	DIR		   *dir = AllocateDir(PG_STAT_TMP_DIR);
	const struct dirent *entry;
	List	   *paths = NIL;

	while ((entry = ReadDirExtended(dir, PG_STAT_TMP_DIR, DEBUG1)) != NULL)
	{
		char	   *path = psprintf("%s/%s", PG_STAT_TMP_DIR, entry->d_name);

		if (strncmp(path, prefix, strlen(prefix)) == 0)
			paths = lappend(paths, path);
	}
	FreeDir(dir);
	return paths;
}

static int64
stream_of(const char *path)
{
	return strtoll(strrchr(path, '_') + 1, NULL, 10);
}

static void
remove_file(const char *path)
{
	if (unlink(path) != 0)
		ereport(LOG, (errcode_for_file_access(), errmsg("could not remove file \"%s\": %m", path)));
}

/* A crash ends all processes, so none needs to look for new files. */
static bool
has_files(void)
{
	static int	nfiles = -1;

	if (nfiles < 0)
		nfiles = list_length(list_files());
	return nfiles > 0;
}

bool
crash_guard_tripped(const Db *db, int64 stored_id)
{
	char		path[MAXPGPATH];
	struct stat file;

	return has_files() && stat(file_path(path, db, stored_id), &file) == 0 &&
		file.st_size >= CRASHES_MAX * (off_t) sizeof(XLogRecPtr);
}

int
crash_guard_errhint(const Db *db, int64 stored_id)
{
	char		path[MAXPGPATH];

	errdetail("Loading it has crashed the server %d times. Its stored data is kept.", CRASHES_MAX);
	return errhint("This is a bug in the extension. Please report it. To load the stream again, "
				   "install a corrected library or delete file \"%s\", and restart the server.",
				   file_path(path, db, stored_id));
}

bool
crash_guard_refuse(SharedStream *ss)
{
	const Db   *db = STRM_PTR(Db, ss->db);
	const char *database;
	char	   *name;

	if (!crash_guard_tripped(db, ss->stored_id))
		return false;
	database = get_database_name(db->dboid);
	LWLockAcquire(&ss->lock, LW_EXCLUSIVE);
	ss->broken = true;
	name = pnstrdup(STRM_PTR(char, ss->name), ss->name_len);
	LWLockRelease(&ss->lock);
	ereport(LOG,
			(errcode(ERRCODE_DATA_CORRUPTED),
			 errmsg("stream \"%s\" in database \"%s\" is treated as corrupt", name, database),
			 crash_guard_errhint(db, ss->stored_id)));
	return true;
}

void
crash_guard_prune(const Db *db, StreamExists exists, void *arg)
{
	List	   *paths = has_files() ? list_files() : NIL;

	for (int i = 0; i < list_length(paths); i++)
	{
		const char *path = list_nth(paths, i);
		int64		stored_id = stream_of(path);
		char		current[MAXPGPATH];

		if (strcmp(path, file_path(current, db, stored_id)) != 0 || !exists(stored_id, arg))
			remove_file(path);
	}
}

/* Did the file's last crash happen at or before that position?  False if it cannot be read. */
static bool
crashed_by(const char *path, XLogRecPtr replayed)
{
	XLogRecPtr	crashed;
	int			fd = OpenTransientFile(path, O_RDONLY | PG_BINARY);
	bool		is_read;

	if (fd < 0)
		return false;
	is_read = lseek(fd, -(off_t) sizeof(crashed), SEEK_END) >= 0 &&
		read(fd, &crashed, sizeof(crashed)) == sizeof(crashed);
	CloseTransientFile(fd);
	return is_read && crashed <= replayed;
}

/* A recovered prepared transaction is applied after the load, and may be what crashes. */
static bool
is_loaded(Db *db, int64 stored_id)
{
	StreamRef  *refs;
	int64		next_stored_id;
	int			n = strm_registry_all(db, &refs, &next_stored_id);
	bool		loaded = false;

	for (int i = 0; i < n && !loaded; i++)
	{
		SharedStream *ss = refs[i].ss;

		if (!strm_lock(ss, refs[i].id, LW_SHARED))
			continue;
		loaded = ss->stored_id == stored_id && !ss->broken && !ss->unloaded &&
			ss->nprepared == 0 && pg_atomic_read_u32(&ss->q_len) == 0;
		strm_unlock(ss);
	}
	return loaded;
}

void
crash_guard_forgive(Db *db, XLogRecPtr replayed)
{
	static bool finished = false;	/* a standby calls this after each pass */
	List	   *paths = !finished && has_files() ? list_files() : NIL;
	bool		any_left = false;

	for (int i = 0; i < list_length(paths); i++)
	{
		const char *path = list_nth(paths, i);

		if (crash_guard_tripped(db, stream_of(path)))
			continue;
		if (crashed_by(path, replayed) && is_loaded(db, stream_of(path)))
			remove_file(path);
		else
			any_left = true;
	}
	finished = !any_left;
}

/* --- the guard: an error context, so that the server removes it when an error is caught --- */

static void
name_stream(void *guard)
{
	errcontext("loading stream number %lld", (long long) ((CrashGuard *) guard)->stored_id);
}

static const CrashGuard *
active_guard(void)
{
	const ErrorContextCallback *top = error_context_stack;

	return top != NULL && top->callback == name_stream && !proc_exit_inprogress ? top->arg : NULL;
}

static bool
count_crash(const CrashGuard *guard)
{
	char		path[MAXPGPATH];
	int			fd = open(file_path(path, guard->db, guard->stored_id),
						  O_WRONLY | O_CREAT | O_APPEND, pg_file_create_mode);

	return fd >= 0 && write(fd, &guard->replayed, sizeof(XLogRecPtr)) == sizeof(XLogRecPtr);
}

/*
 * A signal from another process, such as a watchdog, does not count.  Afterwards each signal has
 * its usual effect, including a core dump: a fault recurs on return, and any other is sent again.
 */
static void
handle_crash(int signo, siginfo_t * info, void *machine_context)
{
	bool		is_fault = signo != SIGABRT && info->si_code > 0 && info->si_code != SI_USER;
	const CrashGuard *guard;

	for (Size i = 0; i < lengthof(crash_signals); i++)
		(void) sigaction(crash_signals[i], &previous_actions[i], NULL);
	guard = active_guard();
	if (guard != NULL && (is_fault || info->si_pid == getpid()))
		(void) count_crash(guard);
	if (!is_fault)
		(void) raise(signo);
}

/* The handler needs a stack of its own to survive a stack overflow. */
static void
install_handlers(void)
{
	static char stack[SIGNAL_STACK_BYTES];
	stack_t		ours = {.ss_sp = stack, .ss_size = sizeof(stack)};
	stack_t		current;
	struct sigaction action = {.sa_flags = SA_SIGINFO | SA_ONSTACK};

	if (sigaltstack(NULL, &current) == 0 && (current.ss_flags & SS_DISABLE) != 0)
		(void) sigaltstack(&ours, NULL);
	action.sa_sigaction = handle_crash;
	sigfillset(&action.sa_mask);
	for (Size i = 0; i < lengthof(crash_signals); i++)
		(void) sigaction(crash_signals[i], &action, &previous_actions[i]);
}

void
crash_guard_begin(CrashGuard *guard, const SharedStream *ss)
{
	static bool installed = false;

	if (!installed)
		install_handlers();
	installed = true;
	guard->context = (ErrorContextCallback) {error_context_stack, name_stream, guard};
	guard->db = STRM_PTR(Db, ss->db);
	guard->stored_id = ss->stored_id;
	guard->replayed = RecoveryInProgress() ? GetCurrentReplayRecPtr(NULL) : InvalidXLogRecPtr;
	error_context_stack = &guard->context;
}

void
crash_guard_end(CrashGuard *guard, const char *step)
{
	if (unlikely(strm_test_point[0] != '\0'))
	{
		char		point[NAMEDATALEN];

		snprintf(point, sizeof(point), "%s-%lld", step, (long long) guard->stored_id);
		strm_test_point_hit(point);
	}
	error_context_stack = guard->context.previous;
}
