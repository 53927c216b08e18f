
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
