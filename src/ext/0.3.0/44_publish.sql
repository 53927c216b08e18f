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
