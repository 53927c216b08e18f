-- A relay sends each batch twice.  It has more keys than the stream remembers of a producer.

SELECT xdeclare('relayed', '{"idmp_maxsize": 3, "idmp_duration": "5 min", "maxlen": 1000}');

CREATE FUNCTION relay(sender text) RETURNS streamid[] LANGUAGE sql AS $$
	SELECT array_agg(xadd('relayed', '{"n": 1}', producer => sender, iid => n::text) ORDER BY n)
	FROM generate_series(1, 10) n
$$;

CREATE PROCEDURE relay_twice() LANGUAGE plpgsql AS $$
DECLARE
	sender text := gen_random_uuid();
	ids streamid[] := relay(sender);
	digested streamid := xadd('relayed', '{"a": null, "b": "7"}', producer => sender || '+');
BEGIN
	COMMIT;
	ASSERT xadd('relayed', '{"b": "7", "a": null}', producer => sender || '+') = digested,
		'a message was appended again with its members in another order';
	ASSERT relay(sender) = ids, 'a repeated batch was appended again';
END $$;

INSERT INTO action VALUES ('producer', 1, 'CALL relay_twice()', 'autocommit');

CREATE VIEW covered.a_batch_was_relayed AS SELECT WHERE xlen('relayed') > 0;
