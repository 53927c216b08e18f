-- From 0.2.0 to 0.3.0: what only an update needs.  The comments and the parts in
-- src/ext/0.3.0 follow, as they do in the install script.

-- In 0.1.0, ordinary roles could have functions in schema stream.  Keep those out of the lookup.
SET LOCAL search_path = pg_catalog, pg_temp;

-- The update script that 0.2.0 shipped recorded the administrator's privileges on these functions
-- as the initial ones, so pg_dump omitted them.
CREATE FUNCTION stream.forget_initial_privileges(oid) RETURNS void
    AS 'MODULE_PATHNAME', 'stream_forget_initial_privileges' LANGUAGE C STRICT;
SELECT stream.forget_initial_privileges(oid) FROM pg_proc
WHERE pronamespace = 'stream'::regnamespace
    AND prosrc IN ('stream_xadd', 'stream_xcfgset', 'stream_xgroup_set', 'stream_xnack');
DROP FUNCTION stream.forget_initial_privileges(oid);

-- What psql shows of functions (\df+), views (\d+) and their columns: the first
-- sentences of docs/reference, as a test checks.  The step from the last version
-- ends with this file, too.

COMMENT ON FUNCTION stream.fields("any") IS
    'Makes the fields of an entry from names and values of any type.';
COMMENT ON FUNCTION stream.fields(text[]) IS
    'Makes the fields of an entry from names and values of any type.';
COMMENT ON FUNCTION stream.fields_from(text[], bytea[]) IS
    'Makes the fields of an entry from an array of names and an array of raw values.';
COMMENT ON FUNCTION stream.field_bytes(stream.streamfields, text) IS
    'Returns the raw bytes of the last field with a name.';
COMMENT ON FUNCTION stream.xadd(stream.stream, stream.streamfields, stream.streampos, boolean, bigint, stream.streampos, boolean, bigint, text, text, text, interval) IS
    'Adds an entry to a stream and returns its id.';
COMMENT ON FUNCTION stream.xadd(stream.stream, stream.streampos, text, text, text[]) IS
    'Adds an entry to a stream and returns its id.';
COMMENT ON FUNCTION stream.xadd(stream.stream, timestamp with time zone, stream.streamfields) IS
    'Adds an entry to a stream and returns its id.';
COMMENT ON FUNCTION stream.xadd(stream.stream, stream.exactid, stream.streamfields) IS
    'Adds an entry to a stream and returns its id.';
COMMENT ON FUNCTION stream.xadd_many(stream.stream, stream.streamfields[], stream.streamid[], boolean, bigint, stream.streampos, boolean, bigint, text, text, text[]) IS
    'Adds many entries in one call and returns their ids in the order of the input.';
COMMENT ON FUNCTION stream.xdel(stream.stream, stream.streamids[]) IS
    'Deletes entries by their ids and returns how many were there.';
COMMENT ON FUNCTION stream.xtrim(stream.stream, bigint, stream.streampos, boolean, bigint, text) IS
    'Removes the oldest entries of a stream, down to a length or up to an id, and returns how many.';
COMMENT ON FUNCTION stream.xcreate(stream.stream, boolean) IS
    'Makes an empty stream and returns whether it is new.';
COMMENT ON FUNCTION stream.xdrop(stream.stream) IS
    'Drops a stream with all its entries and groups, and returns whether it was there.';
COMMENT ON FUNCTION stream.xrename(stream.stream, stream.stream) IS
    'Gives a stream another name, which no other stream has.';
COMMENT ON FUNCTION stream.xsetid(stream.stream, stream.streamid, bigint, stream.streamid) IS
    'Sets the last id of a stream, and if given its counters.';
COMMENT ON FUNCTION stream.xcfgset(stream.stream, interval, bigint, bigint, bigint, bigint, interval, bigint, text, boolean) IS
    'Changes settings of a stream.';
COMMENT ON FUNCTION stream.xlen(stream.stream) IS
    'Returns the number of entries of a stream.';
COMMENT ON FUNCTION stream.xexists(stream.stream) IS
    'Says whether there is such a stream.';
COMMENT ON FUNCTION stream.xtail(stream.stream) IS
    'Returns the id that $ means now.';
COMMENT ON FUNCTION stream.xcount(stream.stream, stream.streampos, stream.streampos) IS
    'Returns the number of entries between two positions.';
COMMENT ON FUNCTION stream.xrange(stream.stream, stream.streampos, stream.streampos, bigint) IS
    'Returns the entries of a stream between two positions, oldest first.';
COMMENT ON FUNCTION stream.xrevrange(stream.stream, stream.streampos, stream.streampos, bigint) IS
    'Returns the entries of a stream between two positions, newest first.';
COMMENT ON FUNCTION stream.xread(stream.stream, stream.streampos, bigint, interval) IS
    'Returns the entries after a position, as far as no earlier one can still be committed.';
COMMENT ON FUNCTION stream.xread_many(text[], stream.streampos[], bigint, interval, bigint) IS
    'Reads several streams in one call, in the order of the list.';
COMMENT ON PROCEDURE stream.xwait(stream.stream, stream.streampos, interval, boolean, stream.streamid) IS
    'Waits until there is something to read after a position, without holding a snapshot.';
COMMENT ON FUNCTION stream.xinfo_stream(stream.stream) IS
    'Returns what there is to say about a stream, as JSON.';
COMMENT ON FUNCTION stream.xinfo_stream_full(stream.stream, bigint) IS
    'Returns the same with entries, groups, consumers and pending records.';
COMMENT ON FUNCTION stream.xcheck(stream.stream) IS
    'Looks for damage in a stream, or in all, and returns a row for each thing that is wrong.';
COMMENT ON FUNCTION stream.xcapture() IS
    'Writes each change of a table into a stream, as a trigger.';
COMMENT ON FOREIGN DATA WRAPPER stream IS 'streams as tables';
COMMENT ON SERVER stream IS 'the streams of this database';
COMMENT ON PROCEDURE stream.fold() IS
    'Saves all changed streams now, so that the next start reads less.';
COMMENT ON FUNCTION stream.xgroup_create(stream.stream, text, stream.streampos, boolean, bigint, boolean, boolean) IS
    'Makes a group that delivers the entries of a stream after a position.';
COMMENT ON FUNCTION stream.xredrive(stream.stream, text, stream.streamids, bigint) IS
    'Brings back what a group has put aside, to be delivered as if for the first time.';
COMMENT ON PROCEDURE stream.upkeep() IS
    'Does now what is otherwise done by those who add and read.';
COMMENT ON FUNCTION stream.keep_limits() IS 'the part of upkeep() that is about streams';
COMMENT ON FUNCTION stream.xgroup_set(stream.stream, text, interval, bigint, text, boolean, interval[], boolean, text) IS
    'Sets what a group does with entries whose consumers fail.';
COMMENT ON FUNCTION stream.xgroup_setid(stream.stream, text, stream.streampos, bigint) IS
    'Sets the cursor of a group, forward or back.';
COMMENT ON FUNCTION stream.xgroup_destroy(stream.stream, text) IS
    'Removes a group and returns whether it was there.';
COMMENT ON FUNCTION stream.xgroup_createconsumer(stream.stream, text, text) IS
    'Makes a consumer of a group and returns whether it is new.';
COMMENT ON FUNCTION stream.xgroup_delconsumer(stream.stream, text, text, boolean) IS
    'Removes a consumer of a group and returns how many entries it had pending.';
COMMENT ON FUNCTION stream.xreadgroup(stream.stream, text, text, stream.streampos, bigint, interval, boolean, interval) IS
    'Delivers entries of a group to a consumer, whose work they are until it acknowledges them.';
COMMENT ON FUNCTION stream.xreadgroup_many(text[], text, text, stream.streampos[], bigint, interval, boolean, interval, bigint) IS
    'Delivers entries of several streams to a consumer, in the order of the list.';
COMMENT ON PROCEDURE stream.xwaitgroup(stream.stream, text, interval, boolean) IS
    'Waits until a group has something to deliver, without holding a snapshot.';
COMMENT ON FUNCTION stream.xack(stream.stream, text, stream.streamids[]) IS
    'Acknowledges entries of a group and returns how many were pending.';
COMMENT ON FUNCTION stream.xackdel(stream.stream, text, stream.streamids, text) IS
    'Acknowledges entries of a group and deletes them from the stream.';
COMMENT ON FUNCTION stream.xnack(stream.stream, text, text, stream.streamids, bigint, boolean, interval, text) IS
    'Gives pending entries back to the group and returns how many.';
COMMENT ON FUNCTION stream.xdelex(stream.stream, stream.streamids, text) IS
    'Deletes entries and tells for each id what became of it.';
COMMENT ON FUNCTION stream.xclaim(stream.stream, text, text, interval, stream.streamids, interval, timestamp with time zone, bigint, boolean, boolean, stream.streamid) IS
    'Gives a consumer named entries that others have had pending for some time.';
COMMENT ON FUNCTION stream.xautoclaim(stream.stream, text, text, interval, stream.streampos, bigint, boolean) IS
    'Gives a consumer the first entries that others have had pending for some time.';
COMMENT ON FUNCTION stream.xreclaim(stream.stream, text, interval, bigint, text, bigint) IS
    'Gives back what a group has had pending for too long, and puts aside what failed too often.';
COMMENT ON FUNCTION stream.xreclaim_all() IS
    'Does the same as xreclaim for every group that has a retry policy.';
COMMENT ON FUNCTION stream.xpending_summary(stream.stream, text) IS
    'Returns how many entries of a group are pending, and for whom.';
COMMENT ON FUNCTION stream.xpending(stream.stream, text, stream.streampos, stream.streampos, bigint, text, interval) IS
    'Returns the pending entries of a group between two positions.';
COMMENT ON FUNCTION stream.xinfo_groups(stream.stream) IS
    'Returns what there is to say about the groups of a stream.';
COMMENT ON FUNCTION stream.xinfo_consumers(stream.stream, text) IS
    'Returns the consumers of a group.';
COMMENT ON FUNCTION stream.xlisten(stream.stream) IS
    'Starts notifications of new entries of a stream for this session.';
COMMENT ON FUNCTION stream.xunlisten(stream.stream) IS
    'Ends notifications of new entries of a stream for this session.';
COMMENT ON FUNCTION stream.channel(stream.stream) IS
    'Returns the name of the channel on which new entries of a stream are told.';
COMMENT ON FUNCTION stream.xgrant(stream.stream, text, regrole) IS
    'Gives a role privileges on a stream.';
COMMENT ON FUNCTION stream.xrevoke(stream.stream, text, regrole) IS
    'Takes privileges on a stream from a role.';
COMMENT ON FUNCTION stream.xowner(stream.stream, regrole) IS
    'Gives a stream to another owner.';
COMMENT ON FUNCTION stream.xgrant_default(text, regrole, regrole) IS
    'Gives a role privileges on the streams that an owner will make.';
COMMENT ON FUNCTION stream.xrevoke_default(text, regrole, regrole) IS
    'Takes back privileges on the streams that an owner will make.';

COMMENT ON AGGREGATE pg_catalog.min(stream.streamid) IS 'the least id';
COMMENT ON AGGREGATE pg_catalog.max(stream.streamid) IS 'the greatest id';

-- What nobody calls by name.
COMMENT ON FUNCTION stream.stream_in(cstring) IS 'I/O';
COMMENT ON FUNCTION stream.stream_out(stream.stream) IS 'I/O';
COMMENT ON FUNCTION stream.stream_recv(internal) IS 'I/O';
COMMENT ON FUNCTION stream.stream_send(stream.stream) IS 'I/O';
COMMENT ON FUNCTION stream.streamid_in(cstring) IS 'I/O';
COMMENT ON FUNCTION stream.streamid_out(stream.streamid) IS 'I/O';
COMMENT ON FUNCTION stream.streamid_recv(internal) IS 'I/O';
COMMENT ON FUNCTION stream.streamid_send(stream.streamid) IS 'I/O';
COMMENT ON FUNCTION stream.streamid_eq(stream.streamid, stream.streamid) IS 'implementation of = operator';
COMMENT ON FUNCTION stream.streamid_ne(stream.streamid, stream.streamid) IS 'implementation of <> operator';
COMMENT ON FUNCTION stream.streamid_lt(stream.streamid, stream.streamid) IS 'implementation of < operator';
COMMENT ON FUNCTION stream.streamid_le(stream.streamid, stream.streamid) IS 'implementation of <= operator';
COMMENT ON FUNCTION stream.streamid_gt(stream.streamid, stream.streamid) IS 'implementation of > operator';
COMMENT ON FUNCTION stream.streamid_ge(stream.streamid, stream.streamid) IS 'implementation of >= operator';
COMMENT ON FUNCTION stream.streamid_cmp(stream.streamid, stream.streamid) IS 'less-equal-greater';
COMMENT ON FUNCTION stream.streamid_sortsupport(internal) IS 'sort support';
COMMENT ON FUNCTION stream.streamid_hash(stream.streamid) IS 'hash';
COMMENT ON FUNCTION stream.streamid_hash_extended(stream.streamid, bigint) IS 'hash';
COMMENT ON FUNCTION stream.streamid_smaller(stream.streamid, stream.streamid) IS 'smaller of two';
COMMENT ON FUNCTION stream.streamid_larger(stream.streamid, stream.streamid) IS 'larger of two';
COMMENT ON FUNCTION stream.streamid(timestamp with time zone) IS 'the least id of a time';
COMMENT ON FUNCTION stream.streamid_to_timestamptz(stream.streamid) IS 'the time of an id';
COMMENT ON FUNCTION stream.streamid_to_date(stream.streamid) IS 'the day of an id';
COMMENT ON FUNCTION stream.exactid_in(cstring) IS 'I/O';
COMMENT ON FUNCTION stream.exactid_out(stream.exactid) IS 'I/O';
COMMENT ON FUNCTION stream.streampos_in(cstring) IS 'I/O';
COMMENT ON FUNCTION stream.streampos_out(stream.streampos) IS 'I/O';
COMMENT ON FUNCTION stream.streampos_recv(internal) IS 'I/O';
COMMENT ON FUNCTION stream.streampos_send(stream.streampos) IS 'I/O';
COMMENT ON FUNCTION stream.streampos(stream.streamid) IS 'a position from a value of another type';
COMMENT ON FUNCTION stream.streampos(timestamp with time zone) IS 'a position from a value of another type';
COMMENT ON FUNCTION stream.streampos(timestamp without time zone) IS 'a position from a value of another type';
COMMENT ON FUNCTION stream.streampos(date) IS 'a position from a value of another type';
COMMENT ON FUNCTION stream.streamids_in(cstring) IS 'I/O';
COMMENT ON FUNCTION stream.streamids_out(stream.streamids) IS 'I/O';
COMMENT ON FUNCTION stream.streamids_recv(internal) IS 'I/O';
COMMENT ON FUNCTION stream.streamids_send(stream.streamids) IS 'I/O';
COMMENT ON FUNCTION stream.streamids(stream.streamid) IS 'ids from a value of another type';
COMMENT ON FUNCTION stream.streamids(stream.streamid[]) IS 'ids from a value of another type';
COMMENT ON FUNCTION stream.streamids(text[]) IS 'ids from a value of another type';
COMMENT ON FUNCTION stream.streamids(character varying[]) IS 'ids from a value of another type';
COMMENT ON FUNCTION stream.streamfields_in(cstring) IS 'I/O';
COMMENT ON FUNCTION stream.streamfields_out(stream.streamfields) IS 'I/O';
COMMENT ON FUNCTION stream.streamfields_recv(internal) IS 'I/O';
COMMENT ON FUNCTION stream.streamfields_send(stream.streamfields) IS 'I/O';
COMMENT ON FUNCTION stream.streamfields(text[]) IS 'fields from an array: name, value, ...';
COMMENT ON FUNCTION stream.streamfields_to_json(stream.streamfields) IS 'fields as JSON';
COMMENT ON FUNCTION stream.streamfields_to_text_array(stream.streamfields) IS 'fields as an array: name, value, ...';
COMMENT ON FUNCTION stream.streamfields_get(stream.streamfields, text) IS 'implementation of ->> operator';
COMMENT ON FUNCTION stream.streamfields_eq(stream.streamfields, stream.streamfields) IS 'implementation of *= operator';
COMMENT ON FUNCTION stream.streamfields_ne(stream.streamfields, stream.streamfields) IS 'implementation of *<> operator';
COMMENT ON FUNCTION stream.streamfields_lt(stream.streamfields, stream.streamfields) IS 'implementation of *< operator';
COMMENT ON FUNCTION stream.streamfields_le(stream.streamfields, stream.streamfields) IS 'implementation of *<= operator';
COMMENT ON FUNCTION stream.streamfields_gt(stream.streamfields, stream.streamfields) IS 'implementation of *> operator';
COMMENT ON FUNCTION stream.streamfields_ge(stream.streamfields, stream.streamfields) IS 'implementation of *>= operator';
COMMENT ON FUNCTION stream.streamfields_cmp(stream.streamfields, stream.streamfields) IS 'less-equal-greater';
COMMENT ON FUNCTION stream.streamfields_hash(stream.streamfields) IS 'hash';
COMMENT ON FUNCTION stream.streamfields_hash_extended(stream.streamfields, bigint) IS 'hash';
COMMENT ON FUNCTION stream.role_in(cstring) IS 'I/O';
COMMENT ON FUNCTION stream.role_out(stream.role) IS 'I/O';
COMMENT ON FUNCTION stream.whole(boolean) IS 'ends a dump that would lack entries';
COMMENT ON FUNCTION stream.guard() IS 'refuses writes to the tables of the extension';
COMMENT ON FUNCTION stream.xrange_support(internal) IS 'planner support for xrange';
COMMENT ON FUNCTION stream.xrevrange_support(internal) IS 'planner support for xrevrange';
COMMENT ON FUNCTION stream.streams_rows() IS 'rows of the view stream.streams';
COMMENT ON FUNCTION stream.make_row() IS 'makes the streams that are inserted into stream.streams';
COMMENT ON FUNCTION stream.grants_rows() IS 'rows of the view stream.grants';
COMMENT ON FUNCTION stream.activity_rows() IS 'rows of the view stream.activity';
COMMENT ON FUNCTION stream.memory_rows() IS 'rows of the view stream.memory';
COMMENT ON FUNCTION stream.folds_rows() IS 'rows of the view stream.folds';
COMMENT ON FUNCTION stream.append_row() IS 'adds what is inserted into stream.append';
COMMENT ON FUNCTION stream.group_rows() IS 'rows of the view stream.groups';
COMMENT ON FUNCTION stream.consumers_rows() IS 'rows of the view stream.consumers';
COMMENT ON FUNCTION stream.record_rows() IS 'rows of the view stream.pending';

COMMENT ON VIEW stream.streams IS
    'A row for each stream.';
COMMENT ON COLUMN stream.streams.stream IS 'name';
COMMENT ON COLUMN stream.streams.owner IS 'role that it belongs to';
COMMENT ON COLUMN stream.streams.length IS 'number of entries';
COMMENT ON COLUMN stream.streams.first_id IS 'id of the oldest entry';
COMMENT ON COLUMN stream.streams.last_id IS 'greatest id ever given';
COMMENT ON COLUMN stream.streams.max_deleted_id IS 'greatest id that was deleted';
COMMENT ON COLUMN stream.streams.entries_added IS 'number of entries ever added';
COMMENT ON COLUMN stream.streams.nodes IS 'blocks that its entries take in memory';
COMMENT ON COLUMN stream.streams.bytes IS 'what these entries take in memory';
COMMENT ON COLUMN stream.streams.node_max_bytes IS 'greatest size of a block';
COMMENT ON COLUMN stream.streams.node_max_entries IS 'greatest number of entries of a block';
COMMENT ON COLUMN stream.streams.journal_number IS 'last change that is merged';
COMMENT ON COLUMN stream.streams.stream_id IS 'its number in the tables of the extension';
COMMENT ON VIEW stream.groups IS
    'A row for each consumer group of each stream.';
COMMENT ON COLUMN stream.groups.stream IS 'name of the stream';
COMMENT ON COLUMN stream.groups.grp IS 'name of the group';
COMMENT ON COLUMN stream.groups.lag IS 'entries yet to be delivered';
COMMENT ON COLUMN stream.groups.lag_seconds IS 'age of the oldest of them, as a number';
COMMENT ON COLUMN stream.groups.oldest_undelivered IS 'its id';
COMMENT ON COLUMN stream.groups.pending IS 'entries delivered and not acknowledged, released ones included';
COMMENT ON COLUMN stream.groups.oldest_idle IS 'since when the oldest of them is with its consumer';
COMMENT ON COLUMN stream.groups.released IS 'entries without a consumer: for the next read, waiting after a failure, or parked';
COMMENT ON COLUMN stream.groups.in_flight IS 'entries that open transactions work on';
COMMENT ON COLUMN stream.groups.consumers IS 'number of consumers';
COMMENT ON COLUMN stream.groups.last_delivered_id IS 'the cursor: greatest id delivered';
COMMENT ON COLUMN stream.groups.entries_read IS 'entries ever added that need not be delivered any more';
COMMENT ON COLUMN stream.groups.delivered IS 'first deliveries of all time';
COMMENT ON COLUMN stream.groups.redelivered IS 'further deliveries of all time';
COMMENT ON COLUMN stream.groups.acked IS 'acknowledgements of all time';
COMMENT ON COLUMN stream.groups.dead IS 'dead letters of all time';
COMMENT ON COLUMN stream.groups.retry IS 'plain reads give out what is pending for longer';
COMMENT ON COLUMN stream.groups.max_deliveries IS 'after so many an entry is put aside';
COMMENT ON COLUMN stream.groups.dead_letter IS 'the stream for that';
COMMENT ON COLUMN stream.groups.in_order IS 'false: the group does not wait for open transactions';
COMMENT ON COLUMN stream.groups.lag_time IS 'age of the oldest entry yet to be delivered';
COMMENT ON COLUMN stream.groups.failing IS 'entries whose delivery was rolled back, and that no read has passed since';
COMMENT ON COLUMN stream.groups.parked IS 'entries put aside, which no read gives out';
COMMENT ON COLUMN stream.groups.missed IS 'entries that were trimmed before they were delivered';
COMMENT ON COLUMN stream.groups.paused IS 'reads return nothing';
COMMENT ON COLUMN stream.groups.backoff IS 'pauses after failures';
COMMENT ON COLUMN stream.groups.order_key IS 'of each value of this field at most one entry is at work';
COMMENT ON FUNCTION stream.add_due(bigint) IS 'adds the delayed entries whose time has come; says when the next is due';
COMMENT ON FUNCTION stream.may_read(text) IS 'may the caller see the delayed entries of that stream?';
COMMENT ON FUNCTION stream.delayed_row() IS 'changes the time of a delayed entry, or takes it back';
COMMENT ON VIEW stream.overdue IS
    'One row about delayed entries whose time has come and that were not added yet.';
COMMENT ON COLUMN stream.overdue.entries IS 'how many there are';
COMMENT ON COLUMN stream.overdue.since IS 'for how long the first of them has been due';
COMMENT ON VIEW stream.delayed IS
    'A row for each entry that is not due yet.';
COMMENT ON COLUMN stream.delayed.stream IS 'name of the stream';
COMMENT ON COLUMN stream.delayed.id IS 'what xadd returned; the entry gets another one when it is added';
COMMENT ON COLUMN stream.delayed.due IS 'when it is added';
COMMENT ON COLUMN stream.delayed.fields IS 'its fields';
COMMENT ON VIEW stream.consumers IS
    'A row for each consumer of each group.';
COMMENT ON COLUMN stream.consumers.stream IS 'name of the stream';
COMMENT ON COLUMN stream.consumers.grp IS 'name of the group';
COMMENT ON COLUMN stream.consumers.consumer IS 'name';
COMMENT ON COLUMN stream.consumers.pending IS 'entries it works on';
COMMENT ON COLUMN stream.consumers.idle IS 'time since it asked last';
COMMENT ON COLUMN stream.consumers.inactive IS 'time since it was given something';
COMMENT ON VIEW stream.pending IS
    'A row for each pending entry of each group, and for each that fails.';
COMMENT ON COLUMN stream.pending.stream IS 'name of the stream';
COMMENT ON COLUMN stream.pending.grp IS 'name of the group';
COMMENT ON COLUMN stream.pending.id IS 'id of the entry';
COMMENT ON COLUMN stream.pending.consumer IS 'who works on it; NULL: released';
COMMENT ON COLUMN stream.pending.idle IS 'time since it was delivered';
COMMENT ON COLUMN stream.pending.deliveries IS 'how often it was delivered';
COMMENT ON COLUMN stream.pending.due IS 'from when on an entry without a consumer is delivered';
COMMENT ON COLUMN stream.pending.reason IS 'why it failed last, as said to xnack';
COMMENT ON VIEW stream.activity IS
    'A row for each open transaction that others may have to wait for, and each waiting reader.';
COMMENT ON COLUMN stream.activity.stream IS 'name of the stream';
COMMENT ON COLUMN stream.activity.state IS 'what it does: adding, deleting, waiting and so on';
COMMENT ON COLUMN stream.activity.pid IS 'its process';
COMMENT ON COLUMN stream.activity.usename IS 'its role';
COMMENT ON COLUMN stream.activity.application_name IS 'its program';
COMMENT ON COLUMN stream.activity.xact_age IS 'since when its transaction is open';
COMMENT ON COLUMN stream.activity.xid IS 'its transaction';
COMMENT ON COLUMN stream.activity.reserved IS 'ids it has reserved; cursor reads stop before them';
COMMENT ON COLUMN stream.activity.min_id IS 'the first of them';
COMMENT ON COLUMN stream.activity.deleting IS 'entries it is deleting';
COMMENT ON COLUMN stream.activity.trim_to IS 'it removes all below';
COMMENT ON COLUMN stream.activity.in_flight IS 'entries of groups it works on';
COMMENT ON COLUMN stream.activity.grp IS 'name of the group that it waits for';
COMMENT ON VIEW stream.memory IS
    'One row: the shared memory of all streams, in bytes.';
COMMENT ON COLUMN stream.memory.size IS 'stream.memory';
COMMENT ON COLUMN stream.memory.used IS 'taken by streams';
COMMENT ON COLUMN stream.memory.free IS 'free for new entries';
COMMENT ON COLUMN stream.memory.set_aside IS 'set aside for commits under way';
COMMENT ON COLUMN stream.memory.reserve IS 'kept for what frees memory';
COMMENT ON VIEW stream.folds IS
    'One row: whether the streams of this database are saved, and what keeps the journal.';
COMMENT ON COLUMN stream.folds.journal_bytes IS 'size of the journal';
COMMENT ON COLUMN stream.folds.unsaved_bytes IS 'what a start would read of it';
COMMENT ON COLUMN stream.folds.last_round IS 'when streams were saved last';
COMMENT ON COLUMN stream.folds.took IS 'how long that took';
COMMENT ON COLUMN stream.folds.streams IS 'how many were saved';
COMMENT ON COLUMN stream.folds.saved_bytes IS 'what was written for them';
COMMENT ON COLUMN stream.folds.held_by IS 'what keeps the journal from being emptied';
COMMENT ON COLUMN stream.folds.failed_at IS 'when saving failed, if it has not succeeded since';
COMMENT ON COLUMN stream.folds.error IS 'why';
COMMENT ON VIEW stream.grants IS
    'A row for each grant on a stream.';
COMMENT ON COLUMN stream.grants.stream IS 'name of the stream';
COMMENT ON COLUMN stream.grants.grantee IS 'role; -: everybody';
COMMENT ON COLUMN stream.grants.privileges IS 'list of privileges';
COMMENT ON VIEW stream.append IS
    'A view for adding entries with INSERT and COPY.';
COMMENT ON FUNCTION stream.table_handler() IS 'handler of the foreign data wrapper stream';
COMMENT ON FUNCTION stream.table_validator(text[], oid) IS 'checks options of foreign tables';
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
-- The operators and aggregates that 0.1.0 had in schema stream, for its programs and dumps.
--
-- Their argument types make them lose wherever another operator fits, so they capture no query.
-- The planner inlines them into the current operators, which indexes and joins support.

-- A domain accepts whatever its base type accepts, but is never an exact match.
CREATE DOMAIN stream.legacy_id AS stream.streamid;
COMMENT ON DOMAIN stream.legacy_id IS 'streamid as an operand of the operators of 0.1.0';

-- Unlike streamfields, it has no casts from text, text[] and json.
CREATE TYPE stream.legacy_fields;
CREATE FUNCTION stream.legacy_fields_in(cstring) RETURNS stream.legacy_fields
    LANGUAGE C IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'stream_streamfields_in';
CREATE FUNCTION stream.legacy_fields_out(stream.legacy_fields) RETURNS cstring
    LANGUAGE C IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'stream_streamfields_out';
CREATE TYPE stream.legacy_fields (
    INPUT = stream.legacy_fields_in, OUTPUT = stream.legacy_fields_out,
    LIKE = stream.streamfields, CATEGORY = 'U'
);
CREATE CAST (stream.streamfields AS stream.legacy_fields) WITHOUT FUNCTION AS IMPLICIT;
CREATE CAST (stream.legacy_fields AS stream.streamfields) WITHOUT FUNCTION;
COMMENT ON TYPE stream.legacy_fields IS 'streamfields as an operand of the operators of 0.1.0';

-- Untyped literals prefer the string category, so this type stays out of it.  It shares the
-- category of bigint, with which it competes in xadd_many.
CREATE TYPE stream.legacy_text;
CREATE FUNCTION stream.legacy_text_in(cstring) RETURNS stream.legacy_text
    LANGUAGE internal IMMUTABLE STRICT PARALLEL SAFE AS 'textin';
CREATE FUNCTION stream.legacy_text_out(stream.legacy_text) RETURNS cstring
    LANGUAGE internal IMMUTABLE STRICT PARALLEL SAFE AS 'textout';
CREATE FUNCTION stream.legacy_text_recv(internal) RETURNS stream.legacy_text
    LANGUAGE internal STABLE STRICT PARALLEL SAFE AS 'textrecv';
CREATE TYPE stream.legacy_text (
    INPUT = stream.legacy_text_in, OUTPUT = stream.legacy_text_out,
    RECEIVE = stream.legacy_text_recv,
    LIKE = pg_catalog.text, CATEGORY = 'N', COLLATABLE = true
);
CREATE CAST (pg_catalog.text AS stream.legacy_text) WITHOUT FUNCTION AS IMPLICIT;
CREATE CAST (pg_catalog.varchar AS stream.legacy_text) WITHOUT FUNCTION AS IMPLICIT;
CREATE CAST (stream.stream AS stream.legacy_text) WITHOUT FUNCTION AS IMPLICIT;
CREATE CAST (pg_catalog.name AS stream.legacy_text) WITH INOUT AS IMPLICIT;
CREATE CAST (stream.legacy_text AS pg_catalog.text) WITHOUT FUNCTION;
COMMENT ON TYPE stream.legacy_text IS 'text as an argument in the calls of 0.1.0';

-- Comparisons.  Row comparisons need them in an operator family.
DO $do$
DECLARE
    t record;
    o record;
BEGIN
    FOR t IN SELECT * FROM (VALUES
        ('stream.legacy_id', 'stream.streamid', 'pg_catalog.', 'stream_streamid_cmp'),
        ('stream.legacy_fields', 'stream.streamfields', 'stream.*', 'stream_streamfields_cmp')
        ) v(legacy, base, prefix, cmp)
    LOOP
        FOR o IN SELECT * FROM (VALUES
            ('=', 'eq', 'eq'), ('<>', 'ne', 'neq'), ('<', 'lt', 'scalarlt'),
            ('<=', 'le', 'scalarle'), ('>', 'gt', 'scalargt'), ('>=', 'ge', 'scalarge')
            ) v(symbol, suffix, estimator)
        LOOP
            EXECUTE format($$
                CREATE FUNCTION %1$s_%5$s(a %1$s, b %1$s) RETURNS boolean
                    LANGUAGE sql IMMUTABLE PARALLEL SAFE
                    RETURN a::%2$s OPERATOR(%3$s%4$s) b::%2$s;
                GRANT EXECUTE ON FUNCTION %1$s_%5$s(%1$s, %1$s) TO PUBLIC;
                CREATE OPERATOR stream.%4$s (
                    LEFTARG = %1$s, RIGHTARG = %1$s, FUNCTION = %1$s_%5$s,
                    RESTRICT = %6$ssel, JOIN = %6$sjoinsel)$$,
                t.legacy, t.base, t.prefix, o.symbol, o.suffix, o.estimator);
        END LOOP;
        EXECUTE format($$
            CREATE FUNCTION %1$s_cmp(%1$s, %1$s) RETURNS integer
                LANGUAGE C IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', %2$L;
            CREATE OPERATOR CLASS %1$s_ops FOR TYPE %1$s USING btree AS
                OPERATOR 1 stream.<, OPERATOR 2 stream.<=, OPERATOR 3 stream.=,
                OPERATOR 4 stream.>=, OPERATOR 5 stream.>, FUNCTION 1 %1$s_cmp(%1$s, %1$s)$$,
            t.legacy, t.cmp);
    END LOOP;
END $do$;

CREATE FUNCTION stream.legacy_fields_get(stream.streamfields, text) RETURNS text
    LANGUAGE sql IMMUTABLE PARALLEL SAFE RETURN $1 OPERATOR(pg_catalog.->>) $2;
GRANT EXECUTE ON FUNCTION stream.legacy_fields_get(stream.streamfields, text) TO PUBLIC;
CREATE OPERATOR stream.->> (
    LEFTARG = stream.streamfields, RIGHTARG = text, FUNCTION = stream.legacy_fields_get
);

-- The update from 0.1.0 has renamed its ? to *?.
CREATE OR REPLACE FUNCTION stream.streamfields_exists(stream.streamfields, text) RETURNS boolean
    LANGUAGE C IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'stream_streamfields_exists';
DO $$
BEGIN
    IF NOT EXISTS (
        SELECT FROM pg_operator WHERE oprname = '*?'
            AND oprcode = 'stream.streamfields_exists(stream.streamfields, text)'::regprocedure)
    THEN
        CREATE OPERATOR stream.*? (
            LEFTARG = stream.streamfields, RIGHTARG = text, FUNCTION = stream.streamfields_exists,
            RESTRICT = contsel, JOIN = contjoinsel
        );
    END IF;
END $$;

-- With a literal on the left, jsonb's ? wins by its right operand, which is plain text.
CREATE FUNCTION stream.legacy_fields_exists(stream.legacy_fields, stream.legacy_text)
    RETURNS boolean LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN $1::stream.streamfields OPERATOR(stream.*?) $2::text;
GRANT EXECUTE ON FUNCTION stream.legacy_fields_exists(stream.legacy_fields, stream.legacy_text)
    TO PUBLIC;
CREATE OPERATOR stream.? (
    LEFTARG = stream.legacy_fields, RIGHTARG = stream.legacy_text,
    FUNCTION = stream.legacy_fields_exists, RESTRICT = contsel, JOIN = contjoinsel
);

CREATE OR REPLACE AGGREGATE stream.min(stream.streamid) (
    SFUNC = stream.streamid_smaller, STYPE = stream.streamid,
    COMBINEFUNC = stream.streamid_smaller, SORTOP = OPERATOR(pg_catalog.<), PARALLEL = SAFE
);
CREATE OR REPLACE AGGREGATE stream.max(stream.streamid) (
    SFUNC = stream.streamid_larger, STYPE = stream.streamid,
    COMBINEFUNC = stream.streamid_larger, SORTOP = OPERATOR(pg_catalog.>), PARALLEL = SAFE
);

-- Functions that only the programs and dumps of earlier releases name.  Each calls the current
-- function with the caller's privileges, so a REVOKE on that one covers both.

-- The update script that 0.2.0 shipped gave these names to functions that had dependent objects.
CREATE OR REPLACE FUNCTION stream.xadd_0_1(
    key stream.stream, fields stream.streamfields, id stream.streampos DEFAULT '*',
    mkstream boolean DEFAULT true, maxlen bigint DEFAULT NULL,
    minid stream.streampos DEFAULT NULL, approx boolean DEFAULT false,
    trim_limit bigint DEFAULT NULL, refs text DEFAULT 'DELREF',
    producer text DEFAULT NULL, iid text DEFAULT NULL)
    RETURNS stream.streamid LANGUAGE sql
    RETURN stream.xadd(key, fields, id, mkstream, maxlen, minid, approx, trim_limit, refs,
                       producer, iid);

CREATE OR REPLACE FUNCTION stream.xcfgset_0_1(
    key stream.stream, idmp_duration interval DEFAULT NULL, idmp_maxsize bigint DEFAULT NULL,
    node_max_bytes bigint DEFAULT NULL, node_max_entries bigint DEFAULT NULL)
    RETURNS void LANGUAGE sql
    RETURN stream.xcfgset(key, idmp_duration, idmp_maxsize, node_max_bytes, node_max_entries);

CREATE OR REPLACE FUNCTION stream.xgroup_set_0_1(
    key stream.stream, grp text, retry interval DEFAULT NULL, max_deliveries bigint DEFAULT NULL,
    dead_letter text DEFAULT NULL, in_order boolean DEFAULT NULL)
    RETURNS void LANGUAGE sql
    RETURN stream.xgroup_set(key, grp, retry, max_deliveries, dead_letter, in_order);

CREATE OR REPLACE FUNCTION stream.xnack_0_1(
    key stream.stream, grp text, mode text, ids stream.streamids, retrycount bigint DEFAULT NULL,
    force boolean DEFAULT false, delay interval DEFAULT NULL)
    RETURNS bigint LANGUAGE sql
    RETURN stream.xnack(key, grp, mode, ids, retrycount, force, delay);

DO $do$
DECLARE
    suffix text;
BEGIN
    FOREACH suffix IN ARRAY ARRAY['', '_0_1'] LOOP
        EXECUTE format($$
            CREATE OR REPLACE FUNCTION stream.groups_rows%1$s(
                OUT stream stream.stream, OUT grp text, OUT consumers bigint, OUT pending bigint,
                OUT last_delivered_id stream.streamid, OUT entries_read bigint, OUT lag bigint,
                OUT released bigint, OUT in_flight bigint, OUT in_order boolean, OUT retry interval,
                OUT max_deliveries bigint, OUT dead_letter stream.stream, OUT delivered bigint,
                OUT redelivered bigint, OUT acked bigint, OUT dead bigint,
                OUT lag_seconds double precision, OUT oldest_undelivered stream.streamid,
                OUT oldest_idle interval)
                RETURNS SETOF record LANGUAGE sql PARALLEL RESTRICTED
            BEGIN ATOMIC
                SELECT stream, grp, consumers, pending, last_delivered_id, entries_read, lag,
                       released, in_flight, in_order, retry, max_deliveries, dead_letter, delivered,
                       redelivered, acked, dead, lag_seconds, oldest_undelivered, oldest_idle
                FROM stream.group_rows();
            END;
            CREATE OR REPLACE FUNCTION stream.pending_rows%1$s(
                OUT stream stream.stream, OUT grp text, OUT id stream.streamid, OUT consumer text,
                OUT idle interval, OUT deliveries bigint, OUT due timestamptz)
                RETURNS SETOF record LANGUAGE sql PARALLEL RESTRICTED
            BEGIN ATOMIC
                SELECT stream, grp, id, consumer, idle, deliveries, due FROM stream.record_rows();
            END$$, suffix);
    END LOOP;
END $do$;

-- 0.1.0 had refs before trim_limit.  The update leaves stored calls with this function.
CREATE OR REPLACE FUNCTION stream.xadd_many_0_1(
    key stream.stream, entries stream.streamfields[], ids stream.streamid[] DEFAULT NULL,
    mkstream boolean DEFAULT true, maxlen bigint DEFAULT NULL,
    minid stream.streampos DEFAULT NULL, approx boolean DEFAULT false,
    refs text DEFAULT 'DELREF', trim_limit bigint DEFAULT NULL,
    producer text DEFAULT NULL, iids text[] DEFAULT NULL)
    RETURNS SETOF stream.streamid LANGUAGE sql
BEGIN ATOMIC
    SELECT * FROM stream.xadd_many(key, entries, ids, mkstream, maxlen, minid, approx, trim_limit,
                                   refs, producer, iids);
END;

-- Positional calls in that order.  The types of approx and refs make this overload lose wherever
-- the current order fits too.
CREATE DOMAIN stream.legacy_boolean AS boolean;
COMMENT ON DOMAIN stream.legacy_boolean IS 'boolean as an argument in the calls of 0.1.0';
CREATE FUNCTION stream.xadd_many(
    key stream.stream, entries stream.streamfields[], ids stream.streamid[], mkstream boolean,
    maxlen bigint, minid stream.streampos, approx stream.legacy_boolean, refs stream.legacy_text,
    trim_limit bigint DEFAULT NULL, producer text DEFAULT NULL, iids text[] DEFAULT NULL)
    RETURNS SETOF stream.streamid LANGUAGE sql
BEGIN ATOMIC
    SELECT * FROM stream.xadd_many(key, entries, ids, mkstream, maxlen, minid, approx::boolean,
                                   trim_limit, refs::text, producer, iids);
END;
GRANT EXECUTE ON FUNCTION stream.xadd_many(
    stream.stream, stream.streamfields[], stream.streamid[], boolean, bigint, stream.streampos,
    stream.legacy_boolean, stream.legacy_text, bigint, text, text[]) TO PUBLIC;

DO $$
DECLARE
    f regprocedure;
BEGIN
    FOR f IN SELECT oid FROM pg_proc WHERE pronamespace = 'stream'::regnamespace
        AND (proname ~ '_0_1$|^(groups|pending)_rows$|^legacy_|^streamfields_exists$|^(min|max)$'
             OR 'stream.legacy_boolean'::regtype = ANY (proargtypes))
        AND oid IN (SELECT objid FROM pg_depend WHERE classid = pg_proc.tableoid AND deptype = 'e')
    LOOP
        EXECUTE format('COMMENT ON ROUTINE %s IS %L', f, 'Kept for compatibility with 0.1.0.');
    END LOOP;
END $$;

-- Delayed entries: scheduling for a time, deduplication, and deletion with their stream.

ALTER TABLE stream.delay ADD COLUMN dedup_key text COLLATE "C";
CREATE UNIQUE INDEX delay_dedup ON stream.delay (dedup_key, stream_id) WHERE dedup_key IS NOT NULL;
CREATE INDEX delay_stream ON stream.delay (stream_id);

CREATE FUNCTION stream.xschedule(
    key stream.stream, fields stream.streamfields, at timestamptz,
    dedup_key text DEFAULT NULL, replace boolean DEFAULT false, mkstream boolean DEFAULT true)
    RETURNS stream.streamid
    AS 'MODULE_PATHNAME', 'stream_xschedule' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xschedule IS 'Schedules an entry for a time.';

CREATE FUNCTION stream.xschedule_many(
    key stream.stream, entries stream.streamfields[], at timestamptz,
    dedup_keys text[] DEFAULT NULL, replace boolean DEFAULT false, mkstream boolean DEFAULT true)
    RETURNS SETOF stream.streamid
    AS 'MODULE_PATHNAME', 'stream_xschedule_many' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xschedule_many IS 'Schedules a batch of entries for a time.';

-- Not a join with stream.catalog, which lacks what the transaction has created or renamed.
CREATE FUNCTION stream.delayed_stream(stream_id bigint) RETURNS stream.stream
    AS 'MODULE_PATHNAME', 'stream_delayed_stream' LANGUAGE C STABLE STRICT PARALLEL RESTRICTED;
GRANT EXECUTE ON FUNCTION stream.delayed_stream TO PUBLIC;
COMMENT ON FUNCTION stream.delayed_stream IS 'internal: the stream column of stream.delayed';

CREATE OR REPLACE VIEW stream.delayed WITH (security_barrier) AS
    SELECT stream.delayed_stream(d.stream_id) COLLATE "C" AS stream, d.id, d.due, d.fields,
           d.dedup_key
    FROM stream.delay d
    WHERE stream.delayed_stream(d.stream_id) IS NOT NULL;
COMMENT ON COLUMN stream.delayed.dedup_key IS 'at most one entry of a stream waits with this key';

-- An entry can be rescheduled for -infinity, from which no interval can be computed.
CREATE OR REPLACE VIEW stream.overdue AS
    SELECT count(*) AS entries, now() - min(greatest(due, 'epoch')) AS since
    FROM stream.delay WHERE due < now();

-- Background work.

CREATE FUNCTION stream.tasks_rows(
    OUT datid oid, OUT task text, OUT state text, OUT pid integer, OUT due timestamptz,
    OUT late interval, OUT failures integer, OUT error text)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'stream_tasks_rows' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
GRANT EXECUTE ON FUNCTION stream.tasks_rows TO PUBLIC;
COMMENT ON FUNCTION stream.tasks_rows IS 'internal: the rows of stream.tasks';

CREATE VIEW stream.tasks AS
    SELECT d.datname AS database, t.task, t.state, t.pid, t.due, t.late, t.failures, t.error
    FROM stream.tasks_rows() t
    LEFT JOIN pg_catalog.pg_database d ON d.oid OPERATOR(pg_catalog.=) t.datid;
GRANT SELECT ON stream.tasks TO PUBLIC;
COMMENT ON VIEW stream.tasks IS 'Background tasks that are scheduled, waiting, running or failing.';
COMMENT ON COLUMN stream.tasks.database IS 'members of pg_monitor see all databases';
COMMENT ON COLUMN stream.tasks.task IS 'load, checkpoint, retention, delayed, notify, prepared or replay';
COMMENT ON COLUMN stream.tasks.state IS 'scheduled, waiting (for a worker), running or failing';
COMMENT ON COLUMN stream.tasks.pid IS 'the background worker that is running it';
COMMENT ON COLUMN stream.tasks.due IS 'when it is to run; NULL if it is not retried';
COMMENT ON COLUMN stream.tasks.late IS 'time since it became due, or began to fail';
COMMENT ON COLUMN stream.tasks.failures IS 'consecutive runs that failed or skipped a stream';
COMMENT ON COLUMN stream.tasks.error IS 'the last error; shown to members of pg_monitor';


-- Binary I/O for the types created without it, for COPY and subscriptions in binary format.

CREATE FUNCTION stream.role_recv(internal) RETURNS stream.role
    LANGUAGE C STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'stream_role_recv';
CREATE FUNCTION stream.role_send(stream.role) RETURNS bytea
    LANGUAGE C STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'stream_role_send';
ALTER TYPE stream.role SET (RECEIVE = stream.role_recv, SEND = stream.role_send);

CREATE FUNCTION stream.exactid_recv(internal) RETURNS stream.exactid
    LANGUAGE C IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'stream_streamid_recv';
CREATE FUNCTION stream.exactid_send(stream.exactid) RETURNS bytea
    LANGUAGE C IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'stream_streamid_send';
ALTER TYPE stream.exactid SET (RECEIVE = stream.exactid_recv, SEND = stream.exactid_send);

CREATE FUNCTION stream.legacy_fields_recv(internal) RETURNS stream.legacy_fields
    LANGUAGE C IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'stream_streamfields_recv';
CREATE FUNCTION stream.legacy_fields_send(stream.legacy_fields) RETURNS bytea
    LANGUAGE C IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'stream_streamfields_send';
ALTER TYPE stream.legacy_fields
    SET (RECEIVE = stream.legacy_fields_recv, SEND = stream.legacy_fields_send);

CREATE FUNCTION stream.legacy_text_send(stream.legacy_text) RETURNS bytea
    LANGUAGE internal STABLE STRICT PARALLEL SAFE AS 'textsend';
ALTER TYPE stream.legacy_text SET (SEND = stream.legacy_text_send);

COMMENT ON FUNCTION stream.role_recv IS 'I/O';
COMMENT ON FUNCTION stream.role_send IS 'I/O';
COMMENT ON FUNCTION stream.exactid_recv IS 'I/O';
COMMENT ON FUNCTION stream.exactid_send IS 'I/O';
COMMENT ON FUNCTION stream.legacy_fields_recv IS 'I/O';
COMMENT ON FUNCTION stream.legacy_fields_send IS 'I/O';
COMMENT ON FUNCTION stream.legacy_text_send IS 'I/O';

-- JSON values and rows that come back as they were sent.

CREATE FUNCTION stream.pack_json(message jsonb) RETURNS stream.streamfields
    LANGUAGE C IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'stream_pack_json';
COMMENT ON FUNCTION stream.pack_json IS 'Converts any JSON value to fields, keeping its types.';

CREATE FUNCTION stream.unpack_json(fields stream.streamfields) RETURNS jsonb
    LANGUAGE C IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'stream_unpack_json';
COMMENT ON FUNCTION stream.unpack_json IS 'Returns the JSON value that pack_json was given.';

CREATE FUNCTION stream.pack_row(source record) RETURNS stream.streamfields
    LANGUAGE C STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'stream_pack_row';
COMMENT ON FUNCTION stream.pack_row IS
    'Converts a row to fields, one for each column that is not NULL.';

CREATE FUNCTION stream.unpack_row(base anyelement, fields stream.streamfields) RETURNS anyelement
    LANGUAGE C STABLE PARALLEL SAFE AS 'MODULE_PATHNAME', 'stream_unpack_row';
COMMENT ON FUNCTION stream.unpack_row IS 'Converts fields to a row of the type of base.';

-- ->, #> and #>> are in pg_catalog, where every query of the database considers them.  Declared on
-- streamfields, they would also match text and everything else that casts to it.  So they take
-- nestedfields, to which only streamfields casts.  As a preferred string type it wins over the
-- cast to json.  It would also win for an untyped literal or parameter, which the server rejects
-- as ambiguous; the same operators on nestedfields_tie keep it so.
DO $$
DECLARE
    type text;
    f record;
BEGIN
    FOREACH type IN ARRAY ARRAY['stream.nestedfields', 'stream.nestedfields_tie'] LOOP
        EXECUTE pg_catalog.format('CREATE TYPE %s', type);
        FOR f IN
            SELECT * FROM (VALUES ('in', 'cstring', type), ('out', type, 'cstring'),
                ('recv', 'internal', type), ('send', type, 'bytea')) v(name, arg, result)
        LOOP
            EXECUTE pg_catalog.format($sql$
                CREATE FUNCTION %1$s_%2$s(%3$s) RETURNS %4$s
                    LANGUAGE C IMMUTABLE STRICT PARALLEL SAFE
                    AS 'MODULE_PATHNAME', 'stream_streamfields_%2$s';
                COMMENT ON FUNCTION %1$s_%2$s IS 'I/O'$sql$,
                type, f.name, f.arg, f.result);
        END LOOP;
        EXECUTE pg_catalog.format($sql$
            CREATE TYPE %1$s (
                INPUT = %1$s_in, OUTPUT = %1$s_out, RECEIVE = %1$s_recv, SEND = %1$s_send,
                LIKE = stream.streamfields, CATEGORY = 'S', PREFERRED = true);
            COMMENT ON TYPE %1$s IS 'resolves ->, #> and #>> for streamfields; not for direct use'
            $sql$, type);
        FOR f IN
            SELECT * FROM (VALUES
                ('->', 'member', 'text', 'json'), ('->', 'element', 'integer', 'json'),
                ('#>', 'path', 'text[]', 'json'), ('#>>', 'path_text', 'text[]', 'text')
            ) v(op, name, arg, result)
        LOOP
            EXECUTE pg_catalog.format($sql$
                CREATE FUNCTION %1$s_%2$s(%1$s, %3$s) RETURNS %4$s
                    LANGUAGE C IMMUTABLE STRICT PARALLEL SAFE
                    AS 'MODULE_PATHNAME', 'stream_fields_%2$s';
                GRANT EXECUTE ON FUNCTION %1$s_%2$s TO PUBLIC;
                COMMENT ON FUNCTION %1$s_%2$s IS 'implementation of %5$s operator';
                CREATE OPERATOR pg_catalog.%5$s (
                    LEFTARG = %1$s, RIGHTARG = %3$s, FUNCTION = %1$s_%2$s)$sql$,
                type, f.name, f.arg, f.result, f.op);
        END LOOP;
    END LOOP;
END $$;
CREATE CAST (stream.streamfields AS stream.nestedfields) WITHOUT FUNCTION AS IMPLICIT;

-- The cast from jsonb no longer goes through text.  The cast to jsonb stays WITH INOUT: queries
-- would stop matching existing indexes on (fields::jsonb) if it became a function call.

CREATE FUNCTION stream.streamfields_from_jsonb(jsonb) RETURNS stream.streamfields
    LANGUAGE C IMMUTABLE STRICT PARALLEL SAFE
    AS 'MODULE_PATHNAME', 'stream_streamfields_from_jsonb';
COMMENT ON FUNCTION stream.streamfields_from_jsonb IS 'fields from jsonb';

-- The I/O cast needed no privilege, whatever the database's default privileges are.
GRANT EXECUTE ON FUNCTION stream.streamfields_from_jsonb TO PUBLIC;

DROP CAST (jsonb AS stream.streamfields);
CREATE CAST (jsonb AS stream.streamfields)
    WITH FUNCTION stream.streamfields_from_jsonb(jsonb) AS IMPLICIT;
-- stream.streams: the retention policy, a clock that is ahead, and the size on disk.

CREATE FUNCTION stream.stream_details(
    OUT stream stream.stream, OUT owner regrole, OUT length bigint,
    OUT first_id stream.streamid, OUT last_id stream.streamid, OUT max_deleted_id stream.streamid,
    OUT entries_added bigint, OUT nodes bigint, OUT bytes bigint,
    OUT node_max_bytes integer, OUT node_max_entries integer,
    OUT journal_number bigint, OUT stream_id bigint,
    OUT maxlen bigint, OUT maxage interval, OUT maxbytes bigint, OUT refs text,
    OUT delete_acked boolean, OUT clock_ahead interval, OUT expires_at timestamptz,
    OUT publish boolean)
    RETURNS SETOF record ROWS 100
    AS 'MODULE_PATHNAME', 'stream_stream_details' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
GRANT EXECUTE ON FUNCTION stream.stream_details TO PUBLIC;
COMMENT ON FUNCTION stream.stream_details IS 'internal: the rows of stream.streams';

-- disk_bytes must not scan the shelf.  It measures the newest rows, and applies their compression
-- ratio to the older ones, whose uncompressed size follows from bytes_before.
CREATE OR REPLACE VIEW stream.streams AS
    SELECT s.*,
        (SELECT COALESCE(pg_catalog.sum(pg_catalog.pg_column_size(t.bytes)), 0)
         FROM stream.state t WHERE t.stream_id = s.stream_id) +
        (SELECT COALESCE(size, 0) + COALESCE(((start - oldest)::float8 * ratio)::bigint, 0)
         FROM (SELECT pg_catalog.sum(size) AS size, pg_catalog.min(bytes_before) AS start,
                      (pg_catalog.sum(size) FILTER (WHERE raw IS NOT NULL))::float8 /
                          NULLIF(pg_catalog.sum(raw)::float8, 0::float8) AS ratio
               FROM (SELECT pg_catalog.pg_column_size(f.bytes) AS size, f.bytes_before,
                            pg_catalog.lag(f.bytes_before) OVER (ORDER BY f.id DESC) -
                                f.bytes_before AS raw
                     FROM stream.shelf f WHERE f.stream_id = s.stream_id
                     ORDER BY f.id DESC LIMIT 32) newest) sample
         LEFT JOIN (SELECT f.bytes_before AS oldest FROM stream.shelf f
                    WHERE f.stream_id = s.stream_id ORDER BY f.id LIMIT 1) first ON true)
        AS disk_bytes
    FROM stream.stream_details() s;
COMMENT ON COLUMN stream.streams.maxlen IS 'retention limit on the number of entries';
COMMENT ON COLUMN stream.streams.maxage IS 'retention limit on the age of entries';
COMMENT ON COLUMN stream.streams.maxbytes IS 'retention limit on the total size of entries';
COMMENT ON COLUMN stream.streams.refs IS 'ACKED if retention keeps what a group needs, else DELREF';
COMMENT ON COLUMN stream.streams.delete_acked IS 'whether fully acknowledged entries are deleted';
COMMENT ON COLUMN stream.streams.clock_ahead IS 'how far the time of last_id is in the future';
COMMENT ON COLUMN stream.streams.expires_at IS 'when the stream expires; NULL if it does not';
COMMENT ON COLUMN stream.streams.publish IS 'whether added entries also go to stream.outbox';
COMMENT ON COLUMN stream.streams.disk_bytes IS 'estimated size on disk at the last checkpoint';
-- Columns of stream.groups that also cover pending entries.

COMMENT ON COLUMN stream.groups.missed IS 'entries that were trimmed while undelivered or pending';
COMMENT ON COLUMN stream.groups.failing IS
    'entries whose delivery was rolled back or released, and that await a retry';
-- Monitoring of groups with an order_key.

CREATE FUNCTION stream.order_keys_rows(
    OUT stream stream.stream, OUT grp text, OUT order_key text, OUT with_key bigint,
    OUT without_key bigint, OUT examined bigint, OUT index_bytes bigint, OUT throttled boolean)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'stream_order_keys_rows' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
GRANT EXECUTE ON FUNCTION stream.order_keys_rows TO PUBLIC;
COMMENT ON FUNCTION stream.order_keys_rows IS 'internal: the rows of stream.order_keys';

CREATE VIEW stream.order_keys AS SELECT * FROM stream.order_keys_rows();
GRANT SELECT ON stream.order_keys TO PUBLIC;
COMMENT ON VIEW stream.order_keys IS
    'Groups with an order_key. A server restart or xgroup_set resets the counters.';
COMMENT ON COLUMN stream.order_keys.stream IS 'the name of the stream';
COMMENT ON COLUMN stream.order_keys.grp IS 'the name of the group';
COMMENT ON COLUMN stream.order_keys.order_key IS 'a field, or the path of a nested member';
COMMENT ON COLUMN stream.order_keys.with_key IS 'deliveries of new entries that had the key';
COMMENT ON COLUMN stream.order_keys.without_key IS
    'deliveries of new entries that lacked the key, and so were not ordered';
COMMENT ON COLUMN stream.order_keys.examined IS 'times that reads examined an entry';
COMMENT ON COLUMN stream.order_keys.index_bytes IS 'shared memory for the index of waiting entries';
COMMENT ON COLUMN stream.order_keys.throttled IS
    'so many entries have been overtaken that other keys wait for them';
-- Job queues: acknowledgement at commit, ownership checks, consumer expiry and job states.

CREATE FUNCTION stream.xconsume(
    key stream.stream, grp text, consumer text, count bigint DEFAULT 100,
    block interval DEFAULT NULL, claim interval DEFAULT NULL)
    RETURNS TABLE (key stream.stream, id stream.streamid, fields stream.streamfields,
                   idle interval, deliveries bigint)
    AS 'MODULE_PATHNAME', 'stream_xconsume' LANGUAGE C VOLATILE PARALLEL UNSAFE ROWS 100;
COMMENT ON FUNCTION stream.xconsume IS
    'Reads entries for a consumer and acknowledges them at commit, unless xnack releases them.';

CREATE FUNCTION stream.xextend(key stream.stream, grp text, consumer text, ids stream.streamids)
    RETURNS bigint
    AS 'MODULE_PATHNAME', 'stream_xextend' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xextend IS
    'Restarts the visibility timeout of entries that the consumer still owns.';

CREATE FUNCTION stream.xack_owned(key stream.stream, grp text, consumer text, ids stream.streamids)
    RETURNS bigint
    AS 'MODULE_PATHNAME', 'stream_xack_owned' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xack_owned IS 'Acknowledges entries that the consumer still owns.';

CREATE FUNCTION stream.xnack_owned(
    key stream.stream, grp text, consumer text, mode text, ids stream.streamids,
    delay interval DEFAULT NULL, reason text DEFAULT NULL)
    RETURNS bigint
    AS 'MODULE_PATHNAME', 'stream_xnack_owned' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xnack_owned IS 'Releases entries that the consumer still owns.';

-- Consumer expiry.

CREATE FUNCTION stream.xgroup_set_consumer_ttl(key stream.stream, grp text, ttl interval)
    RETURNS void
    AS 'MODULE_PATHNAME', 'stream_xgroup_set_consumer_ttl' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xgroup_set_consumer_ttl IS
    'Sets the idle time after which consumers without pending entries are deleted.';

CREATE FUNCTION stream.consumer_ttl(key stream.stream, grp text) RETURNS interval
    AS 'MODULE_PATHNAME', 'stream_consumer_ttl' LANGUAGE C STABLE STRICT PARALLEL RESTRICTED;
GRANT EXECUTE ON FUNCTION stream.consumer_ttl TO PUBLIC;
COMMENT ON FUNCTION stream.consumer_ttl IS 'internal: the consumer_ttl column of stream.groups';

CREATE OR REPLACE VIEW stream.groups AS
    SELECT stream, grp, lag, lag_seconds, oldest_undelivered, pending, oldest_idle, released,
           in_flight, consumers, last_delivered_id, entries_read, delivered, redelivered, acked,
           dead, retry, max_deliveries, dead_letter, in_order,
           pg_catalog.make_interval(secs => lag_seconds) AS lag_time,
           failing, parked, missed, paused, backoff, order_key,
           stream.consumer_ttl(stream, grp) AS consumer_ttl
    FROM stream.group_rows();
COMMENT ON COLUMN stream.groups.consumer_ttl IS
    'idle time after which a consumer without pending entries is deleted';

-- Job states.

CREATE FUNCTION stream.queue_rows(
    OUT stream stream.stream, OUT grp text, OUT stream_id bigint, OUT waiting bigint,
    OUT active bigint, OUT retrying bigint, OUT parked bigint, OUT oldest interval,
    OUT paused boolean)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'stream_queue_rows' LANGUAGE C VOLATILE PARALLEL RESTRICTED ROWS 10;
GRANT EXECUTE ON FUNCTION stream.queue_rows TO PUBLIC;
COMMENT ON FUNCTION stream.queue_rows IS 'internal: the rows of stream.queues';

-- This scans the dead-letter stream.  As a separate function it runs only when it is selected.
CREATE FUNCTION stream.dead_letter_count(key stream.stream, grp text) RETURNS bigint
    AS 'MODULE_PATHNAME', 'stream_dead_letter_count' LANGUAGE C STABLE STRICT PARALLEL RESTRICTED;
GRANT EXECUTE ON FUNCTION stream.dead_letter_count TO PUBLIC;
COMMENT ON FUNCTION stream.dead_letter_count IS 'internal: the dead column of stream.queues';

CREATE VIEW stream.queues AS
    SELECT q.stream, q.grp, q.waiting, q.active, q.retrying,
           (SELECT pg_catalog.count(*) FROM stream.delay d
            WHERE d.stream_id OPERATOR(pg_catalog.=) q.stream_id) AS delayed,
           q.parked OPERATOR(pg_catalog.+) stream.dead_letter_count(q.stream, q.grp) AS dead,
           q.oldest, q.paused
    FROM stream.queue_rows() q;
GRANT SELECT ON stream.queues TO PUBLIC;
COMMENT ON VIEW stream.queues IS 'The number of jobs in each state, per consumer group.';
COMMENT ON COLUMN stream.queues.stream IS 'name of the stream';
COMMENT ON COLUMN stream.queues.grp IS 'name of the consumer group';
COMMENT ON COLUMN stream.queues.waiting IS 'jobs that await their first attempt';
COMMENT ON COLUMN stream.queues.active IS 'jobs held by a consumer or by an open transaction';
COMMENT ON COLUMN stream.queues.retrying IS 'jobs that failed and await another attempt';
COMMENT ON COLUMN stream.queues.delayed IS 'jobs that are scheduled and not yet in the stream';
COMMENT ON COLUMN stream.queues.dead IS 'jobs that are parked or in the dead-letter queue';
COMMENT ON COLUMN stream.queues.oldest IS 'age of the oldest waiting, active or retrying job';
COMMENT ON COLUMN stream.queues.paused IS 'whether the group is paused';

CREATE FUNCTION stream.job_rows(key stream.stream, grp text, state text, count bigint)
    RETURNS TABLE (state text, id stream.streamid, fields stream.streamfields, deliveries bigint,
                   consumer text, due timestamptz, error text)
    AS 'MODULE_PATHNAME', 'stream_job_rows' LANGUAGE C VOLATILE PARALLEL RESTRICTED ROWS 100;
GRANT EXECUTE ON FUNCTION stream.job_rows TO PUBLIC;
COMMENT ON FUNCTION stream.job_rows IS 'internal: the rows of xjobs, except delayed jobs';

CREATE FUNCTION stream.xjobs(
    key stream.stream, grp text, state text DEFAULT NULL, count bigint DEFAULT 100)
    RETURNS TABLE (state text, id stream.streamid, fields stream.streamfields, deliveries bigint,
                   consumer text, due timestamptz, error text)
    LANGUAGE sql VOLATILE PARALLEL RESTRICTED ROWS 100 SET search_path = pg_catalog, pg_temp AS $$
    SELECT * FROM stream.job_rows($1, $2, $3, $4)
    UNION ALL
    (SELECT 'delayed', d.id, d.fields, 0, NULL, d.due, NULL
     FROM stream.delayed d
     WHERE coalesce($3, 'delayed') = 'delayed' AND d.stream::text = $1::text COLLATE "C"
     ORDER BY d.due, d.id LIMIT $4) $$;
COMMENT ON FUNCTION stream.xjobs IS 'Lists the jobs of a group by state, with their last error.';
-- Reads with a size limit.  They have their own names because an overload with one more optional
-- argument would make every call of xread_many and xreadgroup_many ambiguous.

CREATE FUNCTION stream.xread_bounded(
    keys text[], after stream.streampos[], count bigint DEFAULT NULL,
    block interval DEFAULT NULL, maxcount bigint DEFAULT NULL, maxsize bigint DEFAULT NULL)
    RETURNS TABLE (key stream.stream, id stream.streamid, fields stream.streamfields)
    AS 'MODULE_PATHNAME', 'stream_xread_bounded' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xread_bounded IS
    'Reads several streams, up to a total size in bytes.';

CREATE FUNCTION stream.xreadgroup_bounded(
    keys text[], grp text, consumer text, pos stream.streampos[] DEFAULT NULL,
    count bigint DEFAULT 100, block interval DEFAULT NULL, noack boolean DEFAULT false,
    claim interval DEFAULT NULL, maxcount bigint DEFAULT NULL, maxsize bigint DEFAULT NULL)
    RETURNS TABLE (key stream.stream, id stream.streamid, fields stream.streamfields,
                   idle interval, deliveries bigint)
    AS 'MODULE_PATHNAME', 'stream_xreadgroup_bounded' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xreadgroup_bounded IS
    'Delivers entries from several streams to a consumer, up to a total size in bytes.';
-- Streams that expire.

CREATE FUNCTION stream.xexpire(key stream.stream, ttl interval, condition text DEFAULT NULL)
    RETURNS boolean
    AS 'MODULE_PATHNAME', 'stream_xexpire' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xexpire IS 'Sets the time to live of a stream.';

CREATE FUNCTION stream.xexpireat(key stream.stream, at timestamptz, condition text DEFAULT NULL)
    RETURNS boolean
    AS 'MODULE_PATHNAME', 'stream_xexpireat' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xexpireat IS 'Sets the time at which a stream expires.';

CREATE FUNCTION stream.xpersist(key stream.stream) RETURNS boolean
    AS 'MODULE_PATHNAME', 'stream_xpersist' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xpersist IS 'Removes the time to live of a stream.';

CREATE FUNCTION stream.xttl(key stream.stream) RETURNS interval
    AS 'MODULE_PATHNAME', 'stream_xttl' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.xttl IS 'Returns the remaining time to live of a stream.';
-- Prepared transactions.

-- Written during commit, so it must have no TOAST table: see 20_tables.sql.  Truncation by vacuum
-- would take a lock that blocks PREPARE TRANSACTION, and reads on a standby.
CREATE TABLE stream.prepared (
    xid bigint NOT NULL,
    piece integer NOT NULL,
    crc integer NOT NULL,
    PRIMARY KEY (xid, piece)
) USING heap WITH (vacuum_truncate = off);
ALTER TABLE stream.prepared
    ADD COLUMN bytes bytea NOT NULL,
    ALTER COLUMN bytes SET STORAGE PLAIN;
COMMENT ON TABLE stream.prepared IS 'internal: change sets of prepared transactions';
SELECT pg_catalog.pg_extension_config_dump('stream.prepared', '');

CREATE TRIGGER guard BEFORE INSERT OR UPDATE OR DELETE ON stream.prepared
    FOR EACH ROW EXECUTE FUNCTION stream.guard();
CREATE TRIGGER guard_truncate BEFORE TRUNCATE ON stream.prepared
    FOR EACH STATEMENT EXECUTE FUNCTION stream.guard();
ALTER TABLE stream.prepared ENABLE ALWAYS TRIGGER guard;
ALTER TABLE stream.prepared ENABLE ALWAYS TRIGGER guard_truncate;

CREATE OR REPLACE VIEW stream.activity AS
    SELECT a.stream, a.state, a.pid, COALESCE(s.usename, p.owner) AS usename, s.application_name,
           pg_catalog.clock_timestamp() - COALESCE(s.xact_start, p.prepared) AS xact_age,
           a.xid, a.reserved, a.min_id, a.deleting, a.trim_to, a.in_flight, a.grp, p.gid
    FROM stream.activity_rows() a
    LEFT JOIN pg_catalog.pg_stat_activity s ON s.pid OPERATOR(pg_catalog.=) a.pid
    LEFT JOIN pg_catalog.pg_prepared_xacts p ON p.transaction OPERATOR(pg_catalog.=) a.xid;
COMMENT ON COLUMN stream.activity.gid IS 'identifier of a prepared transaction';
COMMENT ON COLUMN stream.activity.state IS
    'open, committing, prepared, dropping, renaming, altering, waiting or told';
-- Hot standbys.

-- Truncation by VACUUM takes a lock that readers on a standby would wait for.
ALTER TABLE stream.catalog SET (vacuum_truncate = off);
ALTER TABLE stream.privilege SET (vacuum_truncate = off);
ALTER TABLE stream.state SET (vacuum_truncate = off);
ALTER TABLE stream.shelf SET (vacuum_truncate = off, toast.vacuum_truncate = off);

CREATE FUNCTION stream.standby_rows(
    OUT promotable boolean, OUT unloaded_streams bigint, OUT error text)
    RETURNS SETOF record ROWS 1
    AS 'MODULE_PATHNAME', 'stream_standby_rows' LANGUAGE C VOLATILE PARALLEL UNSAFE;
GRANT EXECUTE ON FUNCTION stream.standby_rows TO PUBLIC;
COMMENT ON FUNCTION stream.standby_rows IS 'internal: the row of stream.standby';

-- A standby takes this view as proof that the primary reports its reservations.
CREATE VIEW stream.standby AS SELECT * FROM stream.standby_rows();
GRANT SELECT ON stream.standby TO PUBLIC;
COMMENT ON VIEW stream.standby IS 'On a hot standby, one row that says whether its streams are ready for a failover.';
COMMENT ON COLUMN stream.standby.promotable IS 'false if the streams could not be loaded after a promotion now';
COMMENT ON COLUMN stream.standby.unloaded_streams IS 'streams that do not fit into stream.memory';
COMMENT ON COLUMN stream.standby.error IS 'why no stream of this database can be read';
-- Whole streams: payloads in the format of Redis, and copies.

CREATE FUNCTION stream.xdump(key stream.stream, version text DEFAULT '8.8') RETURNS bytea
    AS 'MODULE_PATHNAME', 'stream_xdump' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.xdump IS 'Serializes a stream and its groups in the format of Redis.';

CREATE FUNCTION stream.xrestore(
    key stream.stream, payload bytea, replace boolean DEFAULT false, ttl interval DEFAULT NULL)
    RETURNS void
    AS 'MODULE_PATHNAME', 'stream_xrestore' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xrestore IS 'Creates a stream from the result of xdump or DUMP.';

CREATE FUNCTION stream.xcopy(key stream.stream, newkey stream.stream, replace boolean DEFAULT false)
    RETURNS boolean
    AS 'MODULE_PATHNAME', 'stream_xcopy' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xcopy IS 'Copies a stream with its groups and settings.';
-- Published streams.

-- Only built-in types, because change data capture tools omit others.  It is not dumped.
CREATE TABLE stream.outbox (
    stream text NOT NULL,
    id text NOT NULL,
    fields json NOT NULL
) USING heap WITH (autovacuum_enabled = false);
COMMENT ON TABLE stream.outbox IS
    'entries of published streams, for logical decoding; emptied by each stream checkpoint';

CREATE FUNCTION stream.receive() RETURNS trigger
    AS 'MODULE_PATHNAME', 'stream_receive' LANGUAGE C;
REVOKE EXECUTE ON FUNCTION stream.receive() FROM PUBLIC;
COMMENT ON FUNCTION stream.receive() IS 'internal: adds the entries that a subscription receives';

-- Triggers fire in the order of their names, so a user's can change the row first.
CREATE TRIGGER zz_receive BEFORE INSERT ON stream.outbox
    FOR EACH ROW EXECUTE FUNCTION stream.receive();
ALTER TABLE stream.outbox ENABLE REPLICA TRIGGER zz_receive;

-- With a boolean as its second argument, the overload below would make xcfgset(key, '1 hour')
-- ambiguous.  This boolean is in the category of interval, where interval is the preferred type.
CREATE TYPE stream.switch;
CREATE FUNCTION stream.switch_in(cstring) RETURNS stream.switch
    AS 'boolin' LANGUAGE internal IMMUTABLE STRICT PARALLEL SAFE;
CREATE FUNCTION stream.switch_out(stream.switch) RETURNS cstring
    AS 'boolout' LANGUAGE internal IMMUTABLE STRICT PARALLEL SAFE;
CREATE FUNCTION stream.switch_recv(internal) RETURNS stream.switch
    AS 'boolrecv' LANGUAGE internal IMMUTABLE STRICT PARALLEL SAFE;
CREATE FUNCTION stream.switch_send(stream.switch) RETURNS bytea
    AS 'boolsend' LANGUAGE internal IMMUTABLE STRICT PARALLEL SAFE;
CREATE TYPE stream.switch (
    INPUT = stream.switch_in, OUTPUT = stream.switch_out,
    RECEIVE = stream.switch_recv, SEND = stream.switch_send,
    LIKE = boolean, CATEGORY = 'T'
);
CREATE CAST (boolean AS stream.switch) WITHOUT FUNCTION AS IMPLICIT;
COMMENT ON TYPE stream.switch IS 'a boolean argument of xcfgset';
COMMENT ON FUNCTION stream.switch_in IS 'I/O';
COMMENT ON FUNCTION stream.switch_out IS 'I/O';
COMMENT ON FUNCTION stream.switch_recv IS 'I/O';
COMMENT ON FUNCTION stream.switch_send IS 'I/O';

-- The other options keep the positions that they have in the released signature.
CREATE FUNCTION stream.xcfgset(
    key stream.stream, publish stream.switch, idmp_maxsize bigint DEFAULT NULL,
    node_max_bytes bigint DEFAULT NULL, node_max_entries bigint DEFAULT NULL,
    maxlen bigint DEFAULT NULL, maxage interval DEFAULT NULL, maxbytes bigint DEFAULT NULL,
    refs text DEFAULT NULL, delete_acked boolean DEFAULT NULL, idmp_duration interval DEFAULT NULL)
    RETURNS void
    AS 'MODULE_PATHNAME', 'stream_xcfgset_publish' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xcfgset(stream.stream, stream.switch, bigint, bigint, bigint, bigint,
                                   interval, bigint, text, boolean, interval) IS
    'Changes a stream''s retention, deduplication and node settings.';
-- Following another database by logical replication.

-- A revoke deletes a row.  To apply that, a subscriber needs its old values and equality on them.
CREATE FUNCTION stream.role_eq(stream.role, stream.role) RETURNS boolean
    LANGUAGE internal IMMUTABLE STRICT PARALLEL SAFE AS 'oideq';
CREATE FUNCTION stream.role_hash(stream.role) RETURNS integer
    LANGUAGE internal IMMUTABLE STRICT PARALLEL SAFE AS 'hashoid';
CREATE OPERATOR stream.= (
    LEFTARG = stream.role, RIGHTARG = stream.role, FUNCTION = stream.role_eq,
    COMMUTATOR = OPERATOR(stream.=), RESTRICT = eqsel, JOIN = eqjoinsel, HASHES
);
CREATE OPERATOR CLASS stream.role_ops DEFAULT FOR TYPE stream.role USING hash AS
    OPERATOR 1 stream.=,
    FUNCTION 1 stream.role_hash(stream.role);
ALTER TABLE stream.privilege REPLICA IDENTITY FULL;
ALTER TABLE stream.default_privilege REPLICA IDENTITY FULL;

-- Not dumped.  follow() writes a row with oid 0, and the first rows received add the subscription.
CREATE TABLE stream.follower (
    subscription oid NOT NULL
) USING heap;
CREATE TRIGGER guard BEFORE INSERT OR UPDATE OR DELETE ON stream.follower
    FOR EACH ROW EXECUTE FUNCTION stream.guard();
CREATE TRIGGER guard_truncate BEFORE TRUNCATE ON stream.follower
    FOR EACH STATEMENT EXECUTE FUNCTION stream.guard();
ALTER TABLE stream.follower ENABLE ALWAYS TRIGGER guard, ENABLE ALWAYS TRIGGER guard_truncate;

-- Entries are replicated as bytes, so a follower compares this with its own encoding.  The row is
-- written unlogged: decoding it would stop the subscribers that lack the table.
CREATE UNLOGGED TABLE stream.encoding (
    name name NOT NULL
) USING heap;
INSERT INTO stream.encoding VALUES (pg_catalog.getdatabaseencoding());
ALTER TABLE stream.encoding SET LOGGED;
CREATE TRIGGER guard BEFORE INSERT OR UPDATE OR DELETE ON stream.encoding
    FOR EACH ROW EXECUTE FUNCTION stream.guard();
CREATE TRIGGER guard_truncate BEFORE TRUNCATE ON stream.encoding
    FOR EACH STATEMENT EXECUTE FUNCTION stream.guard();
ALTER TABLE stream.encoding ENABLE ALWAYS TRIGGER guard, ENABLE ALWAYS TRIGGER guard_truncate;

CREATE PROCEDURE stream.follow() LANGUAGE C AS 'MODULE_PATHNAME', 'stream_follow';
CREATE PROCEDURE stream.promote() LANGUAGE C AS 'MODULE_PATHNAME', 'stream_promote';
REVOKE EXECUTE ON PROCEDURE stream.follow(), stream.promote() FROM PUBLIC;

COMMENT ON FUNCTION stream.role_eq IS 'implementation of = operator';
COMMENT ON FUNCTION stream.role_hash IS 'hash';
COMMENT ON OPERATOR stream.= (stream.role, stream.role) IS 'equal';
COMMENT ON TABLE stream.follower IS
    'has rows while this database follows another; not to be written by hand';
COMMENT ON TABLE stream.encoding IS 'internal: the encoding of this database, for followers';
COMMENT ON PROCEDURE stream.follow() IS
    'Makes this database keep the streams that a subscription delivers.';
COMMENT ON PROCEDURE stream.promote() IS
    'Checks the copy that a follower has received and opens its streams for use.';
-- The Redis port.  Redis clients send passwords in the clear, so each role is admitted explicitly.

CREATE PROCEDURE stream.redis_serve()
    AS 'MODULE_PATHNAME', 'stream_redis_serve' LANGUAGE C;
REVOKE EXECUTE ON PROCEDURE stream.redis_serve() FROM PUBLIC;

-- ALTER DEFAULT PRIVILEGES must not admit anyone either.
DO $$
DECLARE
    grantee pg_catalog.regrole;
BEGIN
    FOR grantee IN
        SELECT a.grantee FROM pg_catalog.pg_proc p, pg_catalog.aclexplode(p.proacl) a
        WHERE p.oid OPERATOR(pg_catalog.=) 'stream.redis_serve'::pg_catalog.regproc
          AND a.grantee OPERATOR(pg_catalog.<>) p.proowner
    LOOP
        EXECUTE pg_catalog.format('REVOKE ALL ON PROCEDURE stream.redis_serve() FROM %s', grantee);
    END LOOP;
END $$;

COMMENT ON PROCEDURE stream.redis_serve IS
    'Serves a client of the Redis port. EXECUTE on it lets a role log in there.';

-- Settings of the database that affect the extension.  This part follows all that create relations.

CREATE FUNCTION stream.check_publications() RETURNS void
    LANGUAGE C AS 'MODULE_PATHNAME', 'stream_check_publications';
SELECT stream.check_publications();
DROP FUNCTION stream.check_publications();

-- ALTER DEFAULT PRIVILEGES applies to our relations too.  Access to the internal tables bypasses
-- the privileges of streams, and a trigger on one of our views would run as whoever writes to it.
-- Such grants are revoked on the relations that this transaction created.  On older relations they
-- may be deliberate, as for a backup role, so an update only reports them.
DO $$
DECLARE
    command text;
    is_new boolean;
    remaining text;
BEGIN
    FOR command, is_new IN
        SELECT DISTINCT pg_catalog.format('REVOKE %s ON stream.%I FROM %s;',
                   CASE c.relkind WHEN 'v' THEN 'TRIGGER' ELSE 'ALL' END, c.relname,
                   CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END),
               d.xmin = e.xmin
        FROM pg_catalog.pg_extension e
        JOIN pg_catalog.pg_depend d ON d.refobjid = e.oid AND d.deptype = 'e'
        JOIN pg_catalog.pg_class c ON c.oid = d.objid AND c.tableoid = d.classid,
            pg_catalog.aclexplode(c.relacl) a
        WHERE e.extname = 'stream' AND a.grantee <> c.relowner
            AND (c.relkind <> 'v' OR a.privilege_type = 'TRIGGER')
        ORDER BY 1
    LOOP
        IF is_new THEN
            EXECUTE command;
        ELSE
            remaining := pg_catalog.concat_ws(' ', remaining, command);
        END IF;
    END LOOP;
    IF remaining IS NOT NULL THEN
        RAISE WARNING 'grants on relations of extension "stream" bypass the privileges of streams'
            USING HINT = 'Unless they are intended, run: ' || remaining;
    END IF;
END $$;

-- 0.2.0 let any role with the TRIGGER privilege create an xcapture trigger, and refused to run it.
DO $$
DECLARE
    t record;
BEGIN
    FOR t IN
        SELECT DISTINCT g.tgname, g.tgrelid::regclass AS rel
        FROM pg_catalog.pg_trigger g JOIN pg_catalog.pg_class c ON c.oid = g.tgrelid,
            pg_catalog.aclexplode(c.relacl) a
        WHERE g.tgfoid = 'stream.xcapture()'::regprocedure
            AND a.privilege_type = 'TRIGGER' AND a.grantee <> c.relowner
    LOOP
        RAISE WARNING 'xcapture trigger "%" on % may not have been created by the table''s owner',
            t.tgname, t.rel
            USING HINT = 'It adds entries with the owner''s privileges. Check the stream it names.';
    END LOOP;
END $$;
