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

