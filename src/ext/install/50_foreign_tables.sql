-- Streams as tables: CREATE FOREIGN TABLE ... SERVER stream.  Reading such a table needs
-- its privileges, and its owner those of the stream.  So everybody may use the server.

CREATE FUNCTION stream.table_handler() RETURNS fdw_handler
    AS 'MODULE_PATHNAME', 'stream_table_handler' LANGUAGE C STRICT;
COMMENT ON FUNCTION stream.table_handler IS 'handler of the foreign data wrapper stream';

CREATE FUNCTION stream.table_validator(text[], oid) RETURNS void
    AS 'MODULE_PATHNAME', 'stream_table_validator' LANGUAGE C STRICT;
COMMENT ON FUNCTION stream.table_validator IS 'checks options of foreign tables';

CREATE FOREIGN DATA WRAPPER stream HANDLER stream.table_handler VALIDATOR stream.table_validator;
COMMENT ON FOREIGN DATA WRAPPER stream IS 'streams as tables';
CREATE SERVER stream FOREIGN DATA WRAPPER stream;
COMMENT ON SERVER stream IS 'the streams of this database';
GRANT USAGE ON FOREIGN SERVER stream TO PUBLIC;

CREATE FUNCTION stream.xcapture() RETURNS trigger
    AS 'MODULE_PATHNAME', 'stream_xcapture' LANGUAGE C;
COMMENT ON FUNCTION stream.xcapture IS
    'Trigger function that appends each change of a table to a stream.';
