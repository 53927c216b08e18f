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
