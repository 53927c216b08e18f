/*
 * fuzz_xidlist.c
 *	  A list of transaction ids that passes validation can be read to its end, and no further.
 */
#include <stdlib.h>

#include "xidlist.h"

extern int	LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	size_t		length = xidlist_length(data, size);
	size_t		n = 0;
	XidListIter it;
	uint32_t	xid;

	if (length > size)
		abort();
	xidlist_begin(&it, data, length);
	while (xidlist_next(&it, &xid))
		n++;
	if (length > 0 && (n == 0 || n > length || it.p != data + length))
		abort();
	return 0;
}
