/*
 * full_volume.c
 *	  For LD_PRELOAD: temporary files lie on a full thin volume, which fails only at fsync.
 */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

int
fsync(int fd)
{
	char		name[64];
	char		path[PATH_MAX] = {0};

	(void) snprintf(name, sizeof(name), "/proc/self/fd/%d", fd);
	if (readlink(name, path, sizeof(path) - 1) < 0 || strstr(path, "/pgsql_tmp/") == NULL)
		return 0;
	errno = ENOSPC;
	return -1;
}
