-- fields @> jsonb: containment, as for jsonb.
--
-- Every query of the database considers an operator in pg_catalog.  Only streamfields casts to
-- legacy_fields, so no other known type matches.  For an untyped literal or parameter, that type
-- ranks exactly as jsonb does: same category, not preferred.  The server then takes the type of the
-- other operand, which selects jsonb's operator as before.  nestedfields, as a string type, would
-- make '{"a": 1}' @> name ambiguous where an application casts varchar to jsonb implicitly.

CREATE FUNCTION stream.fields_contain(stream.legacy_fields, jsonb) RETURNS boolean
    LANGUAGE C IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'stream_fields_contain';
COMMENT ON FUNCTION stream.fields_contain IS 'implementation of @> operator';
GRANT EXECUTE ON FUNCTION stream.fields_contain TO PUBLIC;

CREATE OPERATOR pg_catalog.@> (
    LEFTARG = stream.legacy_fields, RIGHTARG = jsonb, FUNCTION = stream.fields_contain,
    RESTRICT = contsel, JOIN = contjoinsel
);
