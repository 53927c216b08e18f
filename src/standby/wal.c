/*
 * wal.c
 *	  Finding the blocks that replay has changed, in the standby's own WAL files.
 */
#include "postgres.h"

#include <fcntl.h>
#include <unistd.h>

#include "access/xlog_internal.h"
#include "access/xlogreader.h"
#include "miscadmin.h"
#include "storage/fd.h"

#include "standby/pass.h"

typedef struct WalSource
{
	const WalRange *range;
	int			fd;
	XLogSegNo	segment;
} WalSource;

static int
read_wal_page(XLogReaderState *reader, XLogRecPtr page, int needed, XLogRecPtr record, char *out)
{
	WalSource  *source = reader->private_data;
	XLogRecPtr	end = source->range->end;

	if (page + needed > end)
		return -1;
	if (source->fd < 0 || source->segment != page / wal_segment_size)
	{
		char		path[MAXPGPATH];

		if (source->fd >= 0)
			(void) CloseTransientFile(source->fd);
		source->segment = page / wal_segment_size;
		XLogFilePath(path, source->range->timeline, source->segment, wal_segment_size);
		source->fd = OpenTransientFile(path, O_RDONLY | PG_BINARY);
	}
	if (source->fd < 0 ||
		pread(source->fd, out, XLOG_BLCKSZ, (off_t) (page % wal_segment_size)) != XLOG_BLCKSZ)
		return -1;
	return (int) Min(XLOG_BLCKSZ, end - page);
}

static void
visit_blocks(XLogReaderState *reader, BlockVisitor visit, void *arg)
{
	for (int i = 0; i <= XLogRecMaxBlockId(reader); i++)
	{
		TableFile	file;
		ForkNumber	fork;
		BlockNumber block;

		if (XLogRecGetBlockTagExtended(reader, i, &file, &fork, &block, NULL) &&
			fork == MAIN_FORKNUM)
			visit(file, block, arg);
	}
}

/* Replay reports where a record ends.  At a page boundary, the next one follows the header. */
static XLogRecPtr
next_record(XLogRecPtr end)
{
	if (end % XLOG_BLCKSZ != 0)
		return end;
	return end + (end % wal_segment_size == 0 ? SizeOfXLogLongPHD : SizeOfXLogShortPHD);
}

XLogRecPtr
wal_read(const WalRange *range, uint64 limit, BlockVisitor visit, void *arg)
{
	WalSource	source = {.range = range, .fd = -1};
	XLogReaderRoutine routine = {.page_read = read_wal_page};
	XLogReaderState *reader;
	XLogRecPtr	reached = range->begin;
	char	   *error;

	if (range->begin == range->end)
		return reached;
	reader = XLogReaderAllocate(wal_segment_size, NULL, &routine, &source);
	if (reader == NULL)
		return reached;
	XLogBeginRead(reader, next_record(range->begin));
	while (reached < range->end && reached - range->begin < limit &&
		   XLogReadRecord(reader, &error) != NULL)
	{
		visit_blocks(reader, visit, arg);
		reached = reader->EndRecPtr;
		CHECK_FOR_INTERRUPTS();
	}
	XLogReaderFree(reader);
	if (source.fd >= 0)
		(void) CloseTransientFile(source.fd);
	return reached;
}
