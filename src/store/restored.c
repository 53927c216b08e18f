/*
 * restored.c
 *	  When this server was last restored from a base backup.  See restored.h.
 */
#include "postgres.h"

#include <fcntl.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "storage/fd.h"
#include "utils/timestamp.h"

#include "store/restored.h"

#define RESTORED_FILE	"stream_restored"

TimestampTz strm_restored_at = DT_NOBEGIN;

static bool
may_exist(const char *path)
{
	return access(path, F_OK) == 0 || errno != ENOENT;
}

/* A standby also starts from a base backup, but is no restore unless it has a recovery target. */
static bool
is_restoring(void)
{
	if (may_exist(STANDBY_SIGNAL_FILE))
		return recoveryTarget != RECOVERY_TARGET_UNSET;
	return may_exist(BACKUP_LABEL_FILE) || may_exist(RECOVERY_SIGNAL_FILE);
}

static bool
read_time(TimestampTz *at)
{
	int			fd = BasicOpenFile(RESTORED_FILE, O_RDONLY | PG_BINARY);
	bool		whole = fd >= 0 && read(fd, at, sizeof(*at)) == sizeof(*at);

	if (fd >= 0)
		close(fd);
	return whole;
}

/* Recovery removes the signs of a restore, so the file must be durable first. */
static void
write_time(TimestampTz at)
{
	int			fd = BasicOpenFile(RESTORED_FILE, O_WRONLY | O_CREAT | PG_BINARY);

	errno = fd >= 0 ? ENOSPC : errno;	/* a short write sets none */
	if (fd < 0 || write(fd, &at, sizeof(at)) != sizeof(at) || pg_fsync(fd) != 0)
		ereport(WARNING,
				(errcode_for_file_access(),
				 errmsg("could not write file \"%s\": %m", RESTORED_FILE),
				 errdetail("The handlers of the restored backup may run after the next restart."),
				 errhint("Set stream.max_handlers to 0 to prevent that.")));
	if (fd >= 0)
		close(fd);
	(void) fsync_fname_ext(".", true, false, WARNING);
}

/* An unreadable file counts as a restore. */
void
strm_restored_detect(void)
{
	if (!is_restoring() && (!may_exist(RESTORED_FILE) || read_time(&strm_restored_at)))
		return;
	strm_restored_at = GetCurrentTimestamp();
	write_time(strm_restored_at);
}
