-- Options as people type them: what could be misread is refused, and what does nothing is reported.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on
\set VERBOSITY terse
SELECT xdeclare('typed');
CREATE FUNCTION declared(grp text, option text, value text) RETURNS text
LANGUAGE plpgsql AS $$ BEGIN
	IF grp IS NULL THEN
		PERFORM xdeclare('typed', jsonb_build_object(option, value));
	ELSE
		PERFORM xgroup_declare('typed', grp, jsonb_build_object(option, value));
	END IF;
	RETURN (SELECT coalesce(o.options->>option, 'accepted') FROM options o
		WHERE o.stream = 'typed' AND o.grp IS NOT DISTINCT FROM declared.grp);
EXCEPTION WHEN invalid_parameter_value THEN
	RETURN sqlerrm;
END $$;
SELECT v, declared(NULL, 'maxage', v) FROM unnest(ARRAY['6M', '1Y 6 M', '1,5h', '1-2 days', '5m',
	'PT5M', '1h30m', '1.5h', '6 Minutes', '1 day, 2 hours', '1 02:00:00', '1 day 2:00']) v;
SELECT v, declared('g', 'retry', v) FROM unnest(ARRAY['6M', '1,5h', '1-2 days', '1 5h']) v;
SELECT v, declared(v, 'start', v) FROM unnest(ARRAY['2026', '2026-12', '20261226', '2026-12-26',
	'2026-0', '02026-12', '0', '1796057641', '1796057641952']) v;

SELECT xgroup_declare('typed', 'g', '{"dead_letter": "typed-dead"}');
SELECT xgroup_declare('typed', 'g', '{"max_deliveries": 3, "burst": 5}');
SELECT xgroup_declare('typed', 'g', '{"rate": 5}');

-- Resuming ends a timed pause, unless the same call sets one.
SELECT xgroup_declare('typed', 'g', '{"paused": false, "paused_until": "2100-01-01"}');
SELECT paused FROM queues WHERE stream = 'typed' AND grp = 'g';
SELECT xgroup_declare('typed', 'g', '{"paused": false}');
SELECT paused FROM queues WHERE stream = 'typed' AND grp = 'g';

SELECT xdrop('typed');
DROP FUNCTION declared;
