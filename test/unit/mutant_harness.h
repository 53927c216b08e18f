/*
 * mutant_harness.h
 *	  Makes a unit test cheap enough to run for each mutant.  mutants.py includes it first.
 */
#define UNIT_FAIL_MAX	1

#include "twin.h"
#include "unit.h"

#include <signal.h>
#include <sys/time.h>

#define unit_scale(rounds)	(unit_scale(rounds) / 3)

/* The number of the active mutant; 0: none. */
long		mutant;

/* A test that uses a quarter of a second of CPU time without a check is in an endless loop. */
static void
require_progress(int signo)
{
	static uint64_t checks;

	if (unit.checks == checks)
		_exit(signo);
	checks = unit.checks;
}

static void start_mutant(void) __attribute__((constructor));

static void
start_mutant(void)
{
	struct itimerval interval = {{0, 250000}, {0, 250000}};

	mutant = strtol(getenv("MUTANT"), NULL, 10);
	signal(SIGVTALRM, require_progress);
	setitimer(ITIMER_VIRTUAL, &interval, NULL);
}
