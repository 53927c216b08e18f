/*
 * blame.c
 *	  Whether a rollback counts as an attempt of the entries that it returns to their group.
 */
#include "postgres.h"

#include "store/blame.h"

static bool spared;

void
strm_spare_attempts(void)
{
	spared = true;
}

bool
strm_attempts_spared(void)
{
	return spared;
}

void
strm_blame_reset(void)
{
	spared = false;
}
