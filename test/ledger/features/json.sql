-- JSON documents keep their types and structure, also through a dead-letter queue and back.

CALL subscribe('json', 'g');
SELECT xdeclare('json:dead'), xdeclare('json', '{"delete_acked": true}');
SELECT xgroup_declare('json', 'g', '{"max_deliveries": 5, "dead_letter": "json:dead"}');

CREATE FUNCTION document(job bigint) RETURNS jsonb RETURN jsonb_build_object(
	'job', job, 'size', 20, 'payload', payload(job, 20), 'text', job::text, 'none', NULL,
	'escapes', E'a\n"b"',
	'nested', jsonb_build_array(job / 7.0, job % 2 = 0, '{}'::jsonb, 'null'));

CREATE FUNCTION flat(doc jsonb) RETURNS streamfields
RETURN ARRAY(SELECT unnest(ARRAY[key, value]) FROM jsonb_each_text(doc));

CREATE FUNCTION settle_json(kind text, id streamid, f streamfields) RETURNS streamid
LANGUAGE plpgsql AS $$
DECLARE
	doc jsonb = unpack_json(f);
	assigned jsonb = f;
BEGIN
	ASSERT doc = document((doc->'job')::bigint), format('a document changed: %s', doc);
	ASSERT unpack_text(f)::jsonb = doc, format('its text differs: %s', unpack_text(f));
	ASSERT f::jsonb @> doc AND (f::jsonb = doc) = (kind <> 'dead'), format('the cast changes %s', f);
	ASSERT assigned = f::jsonb, format('an assignment gives %s', assigned);
	ASSERT f @> doc AND flat(doc) @> (doc - 'none'), format('@> misses %s', doc);
	ASSERT f @> '{"dead-group": "g"}' = (kind = 'dead'), format('@> misreads %s', f);
	RETURN settle('json', 'g', kind, id, doc);
END $$;

INSERT INTO action VALUES
	('producer', 1, $$SELECT xadd('json', document((f->>'job')::bigint))
		FROM new_jobs('json', batch('json', 20)) f$$),
	('producer', 1, $$SELECT xadd('json', document((f->>'job')::bigint)::text)
		FROM new_jobs('json', batch('json', 20)) f$$),
	('producer', 1, $$SELECT xadd_json('json', document((f->>'job')::bigint)::text)
		FROM new_jobs('json', batch('json', 20)) f$$),
	('producer', 1, $$SELECT xadd_text('json', document((f->>'job')::bigint)::text)
		FROM new_jobs('json', batch('json', 20)) f$$),
	('producer', 1, $$SELECT xadd_json_many('json', (
		SELECT coalesce(jsonb_agg(document((f->>'job')::bigint)), '[]')
		FROM new_jobs('json', batch('json', 20)) f))$$),
	('producer', 1, $$SELECT xadd_text('json', (
		SELECT coalesce(jsonb_agg(document((f->>'job')::bigint)), '[]')::text
		FROM new_jobs('json', batch('json', 20)) f), NULL, NULL, 'many')$$),
	('consumer', 1, $$SELECT CASE WHEN random() < 0.05 THEN xnack('json', 'g', 'FATAL', id)
			ELSE xack('json', 'g', settle_json('done', id, fields)) END
		FROM xreadgroup('json', 'g', me())$$),
	('admin', 1, $$SELECT xredrive('json', 'g', count => 20)$$);

INSERT INTO audit VALUES ($$SELECT settle_json('dead', id, fields) FROM xrange('json:dead')$$);
