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
