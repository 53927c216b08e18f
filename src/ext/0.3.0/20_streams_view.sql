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
