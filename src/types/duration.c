/*
 * duration.c
 *	  A duration as text, the way options take it.
 */
#include "types/duration.h"

const char *
duration_text(int64 ms, char buf[DURATION_TEXT_SIZE])
{
	static const struct
	{
		const char *name;
		int64		ms;
	}			units[] = {{"d", 86400000}, {"h", 3600000}, {"min", 60000}, {"s", 1000}, {"ms", 1}};
	int			i = ms == 0 ? 3 : 0;

	while (ms % units[i].ms != 0)
		i++;
	snprintf(buf, DURATION_TEXT_SIZE, INT64_FORMAT "%s", ms / units[i].ms, units[i].name);
	return buf;
}
