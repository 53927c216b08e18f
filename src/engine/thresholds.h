/*
 * thresholds.h
 *	  Sizes beyond which storage code takes another path, or begins another batch.
 *
 * A build with SMALL_BATCH=1 uses the second value of each, so that small tests reach those paths.
 * No stored format may depend on them.
 */
#ifndef STREAM_ENGINE_THRESHOLDS_H
#define STREAM_ENGINE_THRESHOLDS_H

#ifdef STREAM_SMALL_BATCH
#define THRESHOLD(production, small)	(small)
#else
#define THRESHOLD(production, small)	(production)
#endif

/* The ids that are examined, delivered or removed in one hold of a stream's lock. */
#define BATCH				THRESHOLD(1000, 7)

/* The same for jobs whose keys may have to be read, which takes several times as long. */
#define SCATTERED_BATCH		THRESHOLD(128, BATCH)

/* The same for deletions by id, each of which searches a node and allocates. */
#define DELETE_BATCH		THRESHOLD(500, BATCH)

/* --- tombstones --- */

/* A checkpoint merges a stream's tombstones once there are this many. */
#define TIDY_MARKS_MIN		THRESHOLD(1000, 2)

/* It merges them in batches of this size. */
#define BATCH_MARKS			THRESHOLD(10000, 11)

/* The tombstones that are copied, merged or dropped in one hold of a stream's lock. */
#define MARKS_AT_ONCE		THRESHOLD(500, 3)

/* --- a group's empty gaps --- */

/* Every append may search for the oldest unfinished job, so it passes at most this many. */
#define EMPTY_GAPS_MAX		THRESHOLD(16, 2)

/* The search for gaps to close ends after this many with entries: each can cost a segment row. */
#define OCCUPIED_MAX		THRESHOLD(100, 3)

/* A transaction closes few enough to commit on the memory reserve. */
#define GAPS_AT_ONCE		THRESHOLD(250, 3)

/* --- evicted entries --- */

/* The segment rows that a read fetches before it restarts. */
#define WANTED_ROWS_MAX		THRESHOLD(512, 3)

/* The gaps and groups in one step of recounting lags. */
#define LAG_STEP			THRESHOLD(64, 1)

/* --- searches --- */

/* A scan makes its scan keys after this many entries, so that a short one does not pay for them. */
#define SCAN_KEYS_AFTER		THRESHOLD(256, 2)

/* The key for a list waits until the scan has read this many entries for each value. */
#define SCAN_KEYS_PER_VALUE	THRESHOLD(128, 1)

/*
 * Once a search has skipped this many evicted bytes, it no longer validates or caches the segment
 * rows that it skips.  A shorter one fits in the backend's cache, which serves it the next time.
 */
#define SKIP_ROWS_AFTER		THRESHOLD(4 * 1024 * 1024, 1)

/* It skips this many in one scan of the table, for which a standby's WAL replay may wait. */
#define SKIP_ROWS_MAX		THRESHOLD(1024, 5)

/* --- deletions --- */

/* The deletions of a change set that are applied together. */
#define STREAM_DEL_BATCH	THRESHOLD(1024, 5)

/* The same for those of delete_acked. */
#define ACKED_DEL_BATCH		THRESHOLD(128, 3)

/* The ids that a foreign table's DELETE collects before it deletes them. */
#define SCAN_DEL_BATCH		THRESHOLD(1000, 6)

/*
 * An ACKED trim removes this many finished entries by nodes.  Deleting fewer one by one takes
 * little memory, and need not wait for other trims.
 */
#define LONG_PREFIX			THRESHOLD(1000, 8)

/* --- large transactions --- */

/* Fewer bytes for a stream are not worth a checkpoint. */
#define STREAM_BYTES		THRESHOLD(64 * 1024, 2048)

#endif
