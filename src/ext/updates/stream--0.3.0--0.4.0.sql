\echo Use "ALTER EXTENSION stream UPDATE" to load this file. \quit

-- In 0.1.0, ordinary roles could have functions in schema stream.  Keep those out of the lookup.
SET LOCAL search_path = pg_catalog, pg_temp;

CREATE FUNCTION stream.pack_text(message json) RETURNS stream.streamfields
    LANGUAGE C IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'stream_pack_text';
COMMENT ON FUNCTION stream.pack_text IS 'Converts JSON text to fields, keeping its types.';

CREATE FUNCTION stream.unpack_text(fields stream.streamfields) RETURNS json
    LANGUAGE C IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'stream_unpack_text';
COMMENT ON FUNCTION stream.unpack_text IS 'Returns a packed message as JSON text.';

-- Lets #>> use the indexes that were created for it before 0.3.0.
CREATE FUNCTION stream.fields_path_support(internal) RETURNS internal
    AS 'MODULE_PATHNAME', 'stream_fields_path_support' LANGUAGE C STRICT;
COMMENT ON FUNCTION stream.fields_path_support IS 'planner support for #>>';
ALTER FUNCTION stream.nestedfields_path_text SUPPORT stream.fields_path_support;

-- Indexes of 0.2.0 whose expressions mean something else when a query writes them today.
DO $$
DECLARE
    i record;
BEGIN
    FOR i IN
        SELECT x.indexrelid::regclass AS name, d.repaired,
               d.repaired <> d.definition AS through_json
        FROM pg_index x JOIN pg_class c ON c.oid = x.indexrelid AND NOT c.relispartition,
            LATERAL (SELECT string_agg(regexp_replace(quote_ident(attname), '\W', '\\\&', 'g'), '|')
                     FROM pg_attribute WHERE attrelid = x.indrelid
                         AND atttypid = 'stream.streamfields'::regtype) a(columns),
            LATERAL (SELECT def, regexp_replace(def, '\((' || coalesce(a.columns, '(?!)') ||
                         ')\)::json (?=(->|#>) |#>> ''\{([^}]*,|-?\d+\}))', '\1 ', 'g')
                     FROM replace(pg_get_indexdef(x.indexrelid), ' ON ONLY ', ' ON ') def
                    ) d(definition, repaired)
        WHERE (x.indexprs IS NOT NULL OR x.indpred IS NOT NULL)
            AND (d.repaired <> d.definition OR concat(x.indexprs, x.indpred) ~ format(
                'COERCEVIAIO :arg \{VAR [^}]*:vartype %s [^}]*\} :resulttype %s ',
                'jsonb'::regtype::oid, 'stream.streamfields'::regtype::oid))
        ORDER BY x.indexrelid::regclass::text
    LOOP
        RAISE WARNING 'index % may no longer match its queries', i.name USING
            DETAIL = CASE WHEN i.through_json
                THEN 'Without a cast to json, ->, #> and #>> descend into nested values of fields.'
                ELSE 'The cast from jsonb to streamfields is now a function call.' END,
            HINT = format('To recreate it, run: DROP INDEX %s; %s;', i.name, i.repaired);
    END LOOP;
END $$;

-- Tables that end with the columns which a view had in 0.2.0, such as histories of that view.
DO $$
DECLARE
    t record;
BEGIN
    FOR t IN
        WITH old(view, columns) AS (
            VALUES ('stream.streams'::regclass, 13), ('stream.groups', 27), ('stream.delayed', 4),
                ('stream.activity', 13)),
        views AS (
            SELECT view, array_agg(attname ORDER BY attnum) FILTER (WHERE attnum <= columns) AS names,
                string_agg(format('ADD %I %s', attname, format_type(atttypid, atttypmod)), ', '
                           ORDER BY attnum) FILTER (WHERE attnum > columns) AS additions
            FROM old JOIN pg_attribute ON attrelid = view AND attnum > 0 GROUP BY view),
        tables AS (
            SELECT c.oid::regclass AS name, array_agg(attname ORDER BY attnum) AS names
            FROM pg_class c JOIN pg_attribute ON attrelid = c.oid AND attnum > 0 AND NOT attisdropped
            WHERE relkind IN ('r', 'p') AND NOT relispartition GROUP BY c.oid)
        SELECT name, view, additions FROM tables JOIN views
            ON views.names = tables.names[cardinality(tables.names) - cardinality(views.names) + 1:]
        ORDER BY name::text
    LOOP
        RAISE WARNING 'table % lacks the columns that view % gained in 0.3.0', t.name, t.view USING
            DETAIL = 'INSERT ... SELECT * from the view no longer fits the table.',
            HINT = format('To add them, run: ALTER TABLE %s %s;', t.name, t.additions);
    END LOOP;
END $$;
