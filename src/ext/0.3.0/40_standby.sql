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
