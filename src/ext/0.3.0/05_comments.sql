-- Descriptions of the objects of 0.2.0, as in docs/reference.  A test compares the two.

COMMENT ON FUNCTION stream.fields("any") IS
    'Builds fields from alternating names and values of any type.';
COMMENT ON FUNCTION stream.fields(text[]) IS
    'Builds fields from alternating names and values of any type.';
COMMENT ON FUNCTION stream.fields_from(text[], bytea[]) IS
    'Builds fields from an array of names and an array of raw values.';
COMMENT ON FUNCTION stream.field_bytes(stream.streamfields, text) IS
    'Returns the raw bytes of the last field with the given name.';
COMMENT ON FUNCTION stream.xadd(stream.stream, stream.streamfields, stream.streampos, boolean,
        bigint, stream.streampos, boolean, bigint, text, text, text, interval) IS
    'Appends an entry to a stream and returns its id.';
COMMENT ON FUNCTION stream.xadd(stream.stream, stream.streampos, text, text, text[]) IS
    'Appends an entry to a stream and returns its id.';
COMMENT ON FUNCTION stream.xadd(stream.stream, timestamp with time zone, stream.streamfields) IS
    'Appends an entry to a stream and returns its id.';
COMMENT ON FUNCTION stream.xadd(stream.stream, stream.exactid, stream.streamfields) IS
    'Appends an entry to a stream and returns its id.';
COMMENT ON FUNCTION stream.xadd_many(stream.stream, stream.streamfields[], stream.streamid[],
        boolean, bigint, stream.streampos, boolean, bigint, text, text, text[]) IS
    'Appends several entries and returns their ids in input order.';
COMMENT ON FUNCTION stream.xdel(stream.stream, stream.streamids[]) IS
    'Deletes entries by id and returns how many existed.';
COMMENT ON FUNCTION stream.xtrim(stream.stream, bigint, stream.streampos, boolean, bigint, text) IS
    'Removes the oldest entries, by length or id, and returns how many.';
COMMENT ON FUNCTION stream.xcreate(stream.stream, boolean) IS
    'Creates an empty stream and returns whether it is new.';
COMMENT ON FUNCTION stream.xdrop(stream.stream) IS
    'Drops a stream with its entries and groups, and returns whether it existed.';
COMMENT ON FUNCTION stream.xrename(stream.stream, stream.stream) IS
    'Renames a stream, provided that the new name is free.';
COMMENT ON FUNCTION stream.xsetid(stream.stream, stream.streamid, bigint, stream.streamid) IS
    'Sets a stream''s last id and, optionally, its counters.';
COMMENT ON FUNCTION stream.xcfgset(stream.stream, interval, bigint, bigint, bigint, bigint,
        interval, bigint, text, boolean) IS
    'Changes a stream''s retention, deduplication and node settings.';
COMMENT ON FUNCTION stream.xlen(stream.stream) IS
    'Returns the number of entries in a stream.';
COMMENT ON FUNCTION stream.xexists(stream.stream) IS
    'Returns whether a stream exists.';
COMMENT ON FUNCTION stream.xtail(stream.stream) IS
    'Returns the id that $ currently stands for.';
COMMENT ON FUNCTION stream.xrange(stream.stream, stream.streampos, stream.streampos, bigint) IS
    'Returns the entries between two positions, oldest first.';
COMMENT ON FUNCTION stream.xrevrange(stream.stream, stream.streampos, stream.streampos, bigint) IS
    'Returns the entries between two positions, newest first.';
COMMENT ON FUNCTION stream.xread(stream.stream, stream.streampos, bigint, interval) IS
    'Returns the entries after a position, stopping before any uncommitted id.';
COMMENT ON FUNCTION stream.xread_many(text[], stream.streampos[], bigint, interval, bigint) IS
    'Reads several streams, in list order.';
COMMENT ON PROCEDURE stream.xwait(stream.stream, stream.streampos, interval, boolean,
        stream.streamid) IS
    'Waits for an entry after a position, without holding a snapshot.';
COMMENT ON FUNCTION stream.xinfo_stream(stream.stream) IS
    'Returns a stream''s state and settings as JSON.';
COMMENT ON FUNCTION stream.xinfo_stream_full(stream.stream, bigint) IS
    'Returns a stream''s state as JSON, with entries, groups, consumers and PELs.';
COMMENT ON FUNCTION stream.xcheck(stream.stream) IS
    'Checks one or all streams for corruption and returns a row per problem.';
COMMENT ON FUNCTION stream.xcapture() IS
    'Trigger function that appends each change of a table to a stream.';
COMMENT ON PROCEDURE stream.fold() IS
    'Checkpoints all changed streams now.';
COMMENT ON FUNCTION stream.xgroup_create(stream.stream, text, stream.streampos, boolean, bigint,
        boolean, boolean) IS
    'Creates a consumer group that delivers the entries after a position.';
COMMENT ON FUNCTION stream.xredrive(stream.stream, text, stream.streamids, bigint) IS
    'Requeues a group''s parked entries and dead letters and returns how many.';
COMMENT ON PROCEDURE stream.upkeep() IS
    'Enforces retention, appends due delayed entries and reclaims timed-out deliveries.';
COMMENT ON FUNCTION stream.xgroup_set(stream.stream, text, interval, bigint, text, boolean,
        interval[], boolean, text) IS
    'Sets a group''s retry policy and ordering, or pauses it.';
COMMENT ON FUNCTION stream.xgroup_setid(stream.stream, text, stream.streampos, bigint) IS
    'Moves a group''s cursor forward or back.';
COMMENT ON FUNCTION stream.xgroup_destroy(stream.stream, text) IS
    'Deletes a group and returns whether it existed.';
COMMENT ON FUNCTION stream.xgroup_createconsumer(stream.stream, text, text) IS
    'Creates a consumer and returns whether it is new.';
COMMENT ON FUNCTION stream.xgroup_delconsumer(stream.stream, text, text, boolean) IS
    'Deletes a consumer and returns how many entries it had pending.';
COMMENT ON FUNCTION stream.xreadgroup(stream.stream, text, text, stream.streampos, bigint, interval,
        boolean, interval) IS
    'Delivers entries to a consumer of a group.';
COMMENT ON FUNCTION stream.xreadgroup_many(text[], text, text, stream.streampos[], bigint, interval,
        boolean, interval, bigint) IS
    'Delivers entries from several streams to a consumer, in list order.';
COMMENT ON PROCEDURE stream.xwaitgroup(stream.stream, text, interval, boolean) IS
    'Waits until a group has an entry to deliver, without holding a snapshot.';
COMMENT ON FUNCTION stream.xack(stream.stream, text, stream.streamids[]) IS
    'Acknowledges entries and returns how many were pending.';
COMMENT ON FUNCTION stream.xackdel(stream.stream, text, stream.streamids, text) IS
    'Acknowledges entries and deletes them from the stream.';
COMMENT ON FUNCTION stream.xnack(stream.stream, text, text, stream.streamids, bigint, boolean,
        interval, text) IS
    'Releases pending entries back to the group and returns how many.';
COMMENT ON FUNCTION stream.xdelex(stream.stream, stream.streamids, text) IS
    'Deletes entries and returns the outcome for each id.';
COMMENT ON FUNCTION stream.xclaim(stream.stream, text, text, interval, stream.streamids, interval,
        timestamp with time zone, bigint, boolean, boolean, stream.streamid) IS
    'Transfers the given pending entries to a consumer.';
COMMENT ON FUNCTION stream.xautoclaim(stream.stream, text, text, interval, stream.streampos, bigint,
        boolean) IS
    'Transfers the first entries that have been idle long enough to a consumer.';
COMMENT ON FUNCTION stream.xreclaim(stream.stream, text, interval, bigint, text, bigint) IS
    'Releases timed-out entries, and parks or dead-letters those with no attempts left.';
COMMENT ON FUNCTION stream.xreclaim_all() IS
    'Runs xreclaim for every group that has a retry policy.';
COMMENT ON FUNCTION stream.xpending_summary(stream.stream, text) IS
    'Returns the number of pending entries, in total and per consumer.';
COMMENT ON FUNCTION stream.xpending(stream.stream, text, stream.streampos, stream.streampos, bigint,
        text, interval) IS
    'Returns a group''s pending entries between two positions.';
COMMENT ON FUNCTION stream.xinfo_groups(stream.stream) IS
    'Returns the state and counters of a stream''s groups.';
COMMENT ON FUNCTION stream.xlisten(stream.stream) IS
    'Enables notifications of a stream''s new entries for this session.';
COMMENT ON FUNCTION stream.xunlisten(stream.stream) IS
    'Disables notifications of a stream''s new entries for this session.';
COMMENT ON FUNCTION stream.channel(stream.stream) IS
    'Returns the name of a stream''s notification channel.';
COMMENT ON FUNCTION stream.xgrant(stream.stream, text, regrole) IS
    'Grants a role privileges on a stream.';
COMMENT ON FUNCTION stream.xrevoke(stream.stream, text, regrole) IS
    'Revokes a role''s privileges on a stream.';
COMMENT ON FUNCTION stream.xowner(stream.stream, regrole) IS
    'Changes the owner of a stream.';
COMMENT ON FUNCTION stream.xgrant_default(text, regrole, regrole) IS
    'Grants a role privileges on the streams that an owner creates from now on.';
COMMENT ON FUNCTION stream.xrevoke_default(text, regrole, regrole) IS
    'Revokes default privileges.';
COMMENT ON VIEW stream.streams IS
    'One row per stream.';
COMMENT ON COLUMN stream.streams.stream IS 'stream name';
COMMENT ON COLUMN stream.streams.owner IS 'owning role';
COMMENT ON COLUMN stream.streams.length IS 'number of entries, including evicted ones';
COMMENT ON COLUMN stream.streams.last_id IS 'highest id assigned';
COMMENT ON COLUMN stream.streams.max_deleted_id IS 'highest id deleted';
COMMENT ON COLUMN stream.streams.entries_added IS 'total entries appended';
COMMENT ON COLUMN stream.streams.nodes IS 'nodes in memory';
COMMENT ON COLUMN stream.streams.bytes IS 'size of the entries in memory';
COMMENT ON COLUMN stream.streams.node_max_bytes IS 'maximum node size';
COMMENT ON COLUMN stream.streams.node_max_entries IS 'maximum entries per node';
COMMENT ON COLUMN stream.streams.journal_number IS 'number of the last transaction applied';
COMMENT ON COLUMN stream.streams.stream_id IS 'key in the extension''s tables';
COMMENT ON VIEW stream.groups IS
    'One row per consumer group.';
COMMENT ON COLUMN stream.groups.stream IS 'stream name';
COMMENT ON COLUMN stream.groups.grp IS 'group name';
COMMENT ON COLUMN stream.groups.lag IS 'entries not yet delivered';
COMMENT ON COLUMN stream.groups.lag_seconds IS 'lag_time in seconds';
COMMENT ON COLUMN stream.groups.oldest_undelivered IS 'id of the oldest undelivered entry';
COMMENT ON COLUMN stream.groups.pending IS
    'entries delivered but not acknowledged, including released ones';
COMMENT ON COLUMN stream.groups.oldest_idle IS
    'longest time that a consumer has held a pending entry';
COMMENT ON COLUMN stream.groups.released IS
    'pending entries without a consumer: due, backing off or parked';
COMMENT ON COLUMN stream.groups.in_flight IS 'entries held by open transactions';
COMMENT ON COLUMN stream.groups.last_delivered_id IS 'the cursor: highest id delivered';
COMMENT ON COLUMN stream.groups.entries_read IS 'entries appended that no longer await delivery';
COMMENT ON COLUMN stream.groups.delivered IS 'total first deliveries';
COMMENT ON COLUMN stream.groups.redelivered IS 'total committed redeliveries';
COMMENT ON COLUMN stream.groups.acked IS 'total acknowledgements';
COMMENT ON COLUMN stream.groups.dead IS 'total entries moved to the dead-letter queue';
COMMENT ON COLUMN stream.groups.retry IS 'visibility timeout';
COMMENT ON COLUMN stream.groups.max_deliveries IS 'attempts before an entry is parked';
COMMENT ON COLUMN stream.groups.dead_letter IS 'dead-letter queue';
COMMENT ON COLUMN stream.groups.in_order IS 'whether delivery waits for uncommitted entries';
COMMENT ON COLUMN stream.groups.lag_time IS 'age of the oldest undelivered entry';
COMMENT ON COLUMN stream.groups.failing IS
    'entries whose delivery was rolled back and that no read has passed since';
COMMENT ON COLUMN stream.groups.parked IS 'entries that are not delivered until redriven';
COMMENT ON COLUMN stream.groups.missed IS 'total entries trimmed before delivery';
COMMENT ON COLUMN stream.groups.paused IS 'whether the group is paused';
COMMENT ON COLUMN stream.groups.backoff IS 'delays between attempts';
COMMENT ON COLUMN stream.groups.order_key IS 'field for per-key FIFO';
COMMENT ON VIEW stream.overdue IS
    'One row summarizing the delayed entries that are late.';
COMMENT ON COLUMN stream.overdue.entries IS 'number of late entries';
COMMENT ON COLUMN stream.overdue.since IS 'how long the oldest has been due';
COMMENT ON VIEW stream.delayed IS
    'One row per delayed entry that has not been appended yet.';
COMMENT ON COLUMN stream.delayed.stream IS 'stream name';
COMMENT ON COLUMN stream.delayed.id IS 'id returned by xadd; the appended entry gets a new one';
COMMENT ON COLUMN stream.delayed.due IS 'when it is to be appended';
COMMENT ON VIEW stream.consumers IS
    'One row per consumer.';
COMMENT ON COLUMN stream.consumers.stream IS 'stream name';
COMMENT ON COLUMN stream.consumers.grp IS 'group name';
COMMENT ON COLUMN stream.consumers.consumer IS 'consumer name';
COMMENT ON COLUMN stream.consumers.pending IS 'unacknowledged entries that it holds';
COMMENT ON COLUMN stream.consumers.idle IS 'time since its last read';
COMMENT ON COLUMN stream.consumers.inactive IS 'time since it last received an entry';
COMMENT ON VIEW stream.pending IS
    'One row per pending or failed entry of each group.';
COMMENT ON COLUMN stream.pending.stream IS 'stream name';
COMMENT ON COLUMN stream.pending.grp IS 'group name';
COMMENT ON COLUMN stream.pending.id IS 'entry id';
COMMENT ON COLUMN stream.pending.consumer IS 'current owner; NULL if released';
COMMENT ON COLUMN stream.pending.idle IS 'time since the last delivery';
COMMENT ON COLUMN stream.pending.deliveries IS 'delivery count';
COMMENT ON COLUMN stream.pending.due IS
    'when a released entry can be redelivered; infinity if parked';
COMMENT ON COLUMN stream.pending.reason IS 'last failure reason passed to xnack';
COMMENT ON VIEW stream.activity IS
    'One row per stream and open transaction or blocked reader.';
COMMENT ON COLUMN stream.activity.stream IS 'stream name';
COMMENT ON COLUMN stream.activity.state IS
    'open, committing, dropping, renaming, altering, waiting or told (woken)';
COMMENT ON COLUMN stream.activity.pid IS 'backend process id';
COMMENT ON COLUMN stream.activity.usename IS 'session user';
COMMENT ON COLUMN stream.activity.application_name IS 'application name';
COMMENT ON COLUMN stream.activity.xact_age IS 'age of the transaction';
COMMENT ON COLUMN stream.activity.xid IS 'transaction id';
COMMENT ON COLUMN stream.activity.reserved IS 'number of ids reserved';
COMMENT ON COLUMN stream.activity.min_id IS 'first reserved id; cursor reads stop before it';
COMMENT ON COLUMN stream.activity.deleting IS 'entries being deleted';
COMMENT ON COLUMN stream.activity.trim_to IS 'id below which entries are being trimmed';
COMMENT ON COLUMN stream.activity.in_flight IS 'group entries held by the transaction';
COMMENT ON COLUMN stream.activity.grp IS 'group that the reader is waiting for';
COMMENT ON VIEW stream.memory IS
    'One row describing the shared memory of all databases, in bytes.';
COMMENT ON COLUMN stream.memory.size IS 'the setting stream.memory';
COMMENT ON COLUMN stream.memory.used IS 'allocated';
COMMENT ON COLUMN stream.memory.free IS 'not allocated, including both reserves';
COMMENT ON COLUMN stream.memory.set_aside IS 'reserved for commits in progress';
COMMENT ON COLUMN stream.memory.reserve IS 'reserved for operations that free memory';
COMMENT ON VIEW stream.folds IS
    'One row describing this database''s stream checkpoints.';
COMMENT ON COLUMN stream.folds.journal_bytes IS 'journal size on disk';
COMMENT ON COLUMN stream.folds.unsaved_bytes IS 'journal bytes not yet checkpointed';
COMMENT ON COLUMN stream.folds.last_round IS
    'time of the last checkpoint; NULL if none since startup';
COMMENT ON COLUMN stream.folds.took IS 'its duration';
COMMENT ON COLUMN stream.folds.streams IS 'streams that it wrote';
COMMENT ON COLUMN stream.folds.saved_bytes IS 'bytes that it wrote';
COMMENT ON COLUMN stream.folds.held_by IS 'what prevents journal truncation';
COMMENT ON COLUMN stream.folds.failed_at IS 'time of the last failure; NULL after a success';
COMMENT ON COLUMN stream.folds.error IS 'error message of that failure';
COMMENT ON VIEW stream.grants IS
    'One row per stream and grantee.';
COMMENT ON COLUMN stream.grants.stream IS 'stream name';
COMMENT ON COLUMN stream.grants.grantee IS 'role; - means PUBLIC';
COMMENT ON COLUMN stream.grants.privileges IS 'granted privileges';
COMMENT ON VIEW stream.append IS
    'Accepts INSERT and COPY to append entries.';
