-- A NULL that comes from data never selects an argument's most harmful meaning.
SET search_path = public, stream;

SELECT FROM xqueue('payouts', 'bank');
SELECT count(xadd_json('payouts', n::text)) FROM generate_series(1, 5) n;
SELECT count(xnack('payouts', 'bank', 'FATAL', id, reason => 'fraud'))
FROM xreadgroup('payouts', 'bank', 'w');
SELECT dead FROM xreclaim('payouts', 'bank');

-- NULL ids redrive nothing, and an old loop that relies on them gets an error.
SELECT xredrive('payouts', 'bank', array_agg(id)),
	xredrive('payouts', 'bank', array_agg(id), all_groups => true)
FROM xjobs_range('payouts', 'bank', 'dead') WHERE error = 'HTTP 503';
SELECT xredrive('payouts', 'bank', NULL, 2);
SELECT xredrive('payouts', 'bank', NULL, 2, true);
SELECT xredrive('payouts', 'bank', '0-0');

-- Omitted ids and * mean all.
SELECT xredrive('payouts', 'bank', count => 1), xredrive('payouts', 'bank', '*', 1),
	xredrive('payouts', 'bank', count => 1, all_groups => false), xredrive('payouts', 'bank');

-- No other function takes * for a list.
SELECT '*'::streamids;
SELECT xdiscard('payouts', 'bank', '*');
SELECT xack('payouts', 'bank', '1-0', '*');
SELECT streamids_send('*');

-- A missing idempotency key is not replaced by a digest.
SELECT xadd('payments', '{"amount": "5"}', producer => 'web', iid => NULL);
SELECT xadd_many('payments', ARRAY[fields('amount', 5)], producer => 'web', iids => NULL);
SELECT count(DISTINCT xadd('payments', '{"amount": "5"}', producer => NULL, iid => NULL))
FROM generate_series(1, 2);

-- An omitted one and * are.
SELECT count(*), count(DISTINCT id) FROM (
	SELECT xadd('payments', fields('amount', 6), producer => 'web')
	UNION ALL SELECT xadd('payments', fields('amount', 6), producer => 'web', iid => '*')
	UNION ALL SELECT xadd_many('payments', ARRAY[f, f], producer => 'web') FROM fields('amount', 6) f
	UNION ALL SELECT xadd_many('payments', ARRAY[f, f], producer => 'web', iids => '{*,*}')
		FROM fields('amount', 6) f
) added (id);

SELECT xdrop('payouts'), xdrop('payouts-dead'), xdrop('payments');
