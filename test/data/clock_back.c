/*
 * clock_back.c
 *	  For LD_PRELOAD: a time of day that the test controls, in one of two ways.
 *
 *	$CLOCK_BACK_FILE	The clock runs, but is behind by one second for each byte of the file.
 *	$CLOCK_STILL_FILE	It stands at the time in the file, such as "2040-01-01 12:00:30", in UTC.
 *						Replace the file with rename(), so that it is never read half written.
 *
 * Unlike libfaketime, it reads the environment only once, so background workers cannot escape it.
 */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/select.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static int	back_file = -1;
static char *still_path;

static void read_environment(void) __attribute__((constructor));

static void
read_environment(void)
{
	const char *back = getenv("CLOCK_BACK_FILE");
	const char *still = getenv("CLOCK_STILL_FILE");

	if (still != NULL)
		still_path = strdup(still);
	else if (back != NULL)
		back_file = open(back, O_RDONLY | O_CLOEXEC);
	if (still_path == NULL && back_file < 0)
		abort();
}

static int
number(const char *digits, int n)
{
	return n == 0 ? 0 : 10 * number(digits, n - 1) + digits[n - 1] - '0';
}

/* Signal handlers read the clock, so this cannot use sscanf or timegm. */
static time_t
still_time(void)
{
	static const int days_before[] = {0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334};
	char		line[sizeof("2040-01-01 12:00:30") - 1];
	int			file = open(still_path, O_RDONLY | O_CLOEXEC);
	int			year;
	int			month;
	time_t		days;

	if (file < 0 || read(file, line, sizeof(line)) != (ssize_t) sizeof(line) || close(file) != 0)
		abort();
	year = number(line, 4);
	month = number(line + 5, 2);
	if (year < 1970 || year > 2099 || month < 1 || month > 12)
		abort();
	days = (year - 1970) * 365 + (year - 1969 + (month > 2)) / 4 + days_before[month - 1] +
		number(line + 8, 2) - 1;
	return ((days * 24 + number(line + 11, 2)) * 60 + number(line + 14, 2)) * 60 +
		number(line + 17, 2);
}

int
clock_gettime(clockid_t clock, struct timespec *now)
{
	struct stat status;

	if (syscall(SYS_clock_gettime, clock, now) != 0)
		return -1;
	if (clock == CLOCK_REALTIME && still_path != NULL)
	{
		now->tv_sec = still_time();
		now->tv_nsec = 0;
	}
	else if (clock == CLOCK_REALTIME && back_file >= 0 && fstat(back_file, &status) == 0)
		now->tv_sec -= status.st_size;
	return 0;
}

/* <sys/time.h> is left out, because before glibc 2.31 it gives `zone` another type. */
int
gettimeofday(struct timeval *restrict now, void *restrict zone)
{
	struct timespec exact;

	if (clock_gettime(CLOCK_REALTIME, &exact) != 0)
		return -1;
	now->tv_sec = exact.tv_sec;
	now->tv_usec = exact.tv_nsec / 1000;
	return 0;
}
