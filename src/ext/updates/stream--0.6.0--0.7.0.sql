\echo Use "ALTER EXTENSION stream UPDATE" to load this file. \quit

-- In 0.1.0, ordinary roles could have functions in schema stream.  Keep those out of the lookup.
SET LOCAL search_path = pg_catalog, pg_temp;

CREATE FUNCTION stream.xqueue(key stream.stream, grp text, options jsonb DEFAULT '{}')
    RETURNS boolean
    AS 'MODULE_PATHNAME', 'stream_xqueue' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xqueue IS
    'Declares a job queue with retries, a dead-letter queue and retention of finished jobs.';
GRANT EXECUTE ON FUNCTION stream.xqueue TO PUBLIC;

COMMENT ON FUNCTION stream.xadd_json(stream.stream, text) IS
    'Appends a JSON message and returns its id.';

CREATE FUNCTION stream.xadd_json(key stream.stream, message json)
    RETURNS stream.streamid
    AS 'MODULE_PATHNAME', 'stream_xadd_json_from_json' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xadd_json(stream.stream, json) IS
    'Appends a JSON message and returns its id.';
GRANT EXECUTE ON FUNCTION stream.xadd_json(stream.stream, json) TO PUBLIC;

CREATE FUNCTION stream.xadd_json(key stream.stream, message jsonb)
    RETURNS stream.streamid
    AS 'MODULE_PATHNAME', 'stream_xadd_json_from_jsonb' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xadd_json(stream.stream, jsonb) IS
    'Appends a JSON message and returns its id.';
GRANT EXECUTE ON FUNCTION stream.xadd_json(stream.stream, jsonb) TO PUBLIC;

COMMENT ON VIEW stream.order_keys IS
    'Groups with an order_key, fair_key or priority_key. A restart or '
    'a change of the key, retry, dead_letter, in_order, consumer_ttl or target '
    'resets the counters.';
COMMENT ON COLUMN stream.tasks.task IS
    'load, checkpoint, retention, delayed, notify, prepared, replay or handlers';
COMMENT ON COLUMN stream.tasks.error IS
    'the last error, or why no worker starts; shown to members of pg_monitor';
COMMENT ON COLUMN stream.health.grp IS
    'name of the consumer group; NULL if the stream is unusable or has none';

-- ACKED retention used to remove entries from a stream that has no group.
DO $$
DECLARE
    affected text[];
BEGIN
    IF NOT EXISTS (SELECT FROM stream.catalog) OR EXISTS (SELECT FROM stream.follower) THEN
        RETURN;
    END IF;
    affected := ARRAY(
        SELECT pg_catalog.quote_literal(o.stream::text) FROM stream.options o GROUP BY 1
        HAVING pg_catalog.bool_and(o.options @> '{"refs": "ACKED"}'
                                   AND o.options ?| '{maxlen,maxage,maxbytes}')
        ORDER BY 1);
    IF affected <> '{}' THEN
        RAISE WARNING 'streams with ACKED retention and no consumer group now keep all entries: %',
            pg_catalog.array_to_string(affected[:20], ', ')
            USING DETAIL = 'stream.health lists all of them, with the reason "no group".',
                HINT = 'Declare their groups.  If a stream needs none, run: '
                    'SELECT stream.xdeclare(name, ''{"refs": null}'')';
    END IF;
EXCEPTION WHEN OTHERS THEN
    RAISE WARNING 'could not look for streams with ACKED retention and no consumer group'
        USING DETAIL = SQLERRM, HINT = 'Look for the reason "no group" in stream.health later.';
END $$;
