-- What occupies the shared memory.

CREATE FUNCTION stream.memory_use_rows(OUT kind text, OUT bytes bigint)
    RETURNS SETOF record ROWS 4
    AS 'MODULE_PATHNAME', 'stream_memory_use_rows' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.memory_use_rows IS 'internal: the rows of stream.memory_use';
GRANT EXECUTE ON FUNCTION stream.memory_use_rows TO PUBLIC;

CREATE VIEW stream.memory_use AS SELECT * FROM stream.memory_use_rows();
COMMENT ON VIEW stream.memory_use IS 'The shared memory of all databases, by what frees it.';
COMMENT ON COLUMN stream.memory_use.kind IS 'cached, dirty, held or state';
COMMENT ON COLUMN stream.memory_use.bytes IS 'memory in use';
GRANT SELECT ON stream.memory_use TO PUBLIC;
