# A writer that dates its entry now() is overtaken by another.  Its entry follows the other's,
# without waiting.  Any other time that is too early remains an error.

setup
{
	SELECT FROM stream.xdeclare('clicks');
	CREATE FOREIGN TABLE clicks (at timestamptz DEFAULT now(), page text) SERVER stream;
	CREATE FOREIGN TABLE by_clock (at timestamptz DEFAULT clock_timestamp(), page text)
		SERVER stream OPTIONS (stream 'clicks');
}
teardown
{
	DROP FOREIGN TABLE clicks, by_clock;
	SELECT FROM stream.xdrop('clicks');
}

session slow
setup { BEGIN; }
step by_default { INSERT INTO clicks (page) VALUES ('default') RETURNING at > now() AS later; }
step by_clock { INSERT INTO by_clock (page) VALUES ('clock'); }
step by_call { SELECT FROM stream.xadd('clicks', now(), stream.fields('page', 'call')); }
step earlier {
	DO $$ BEGIN
		INSERT INTO clicks VALUES (now() - interval '1 s', 'earlier');
	EXCEPTION WHEN SQLSTATE 'ST001' THEN RAISE NOTICE 'refused';
	END $$;
}
step slow_commit { COMMIT; }
step pages { SELECT page FROM clicks; }

# Slightly ahead, so that it also overtakes clock_timestamp().
session fast
setup { BEGIN; }
step overtake { INSERT INTO clicks VALUES (clock_timestamp() + interval '900 ms', 'fast'); }
step fast_commit { COMMIT; }

permutation overtake fast_commit earlier by_default by_clock by_call slow_commit pages
permutation overtake by_default by_clock by_call slow_commit fast_commit pages
