# Where jobs run strictly one after another, a snapshot gets the next job only if it sees the commit
# that ended the previous one.  The jobs are a1, a2 and b1; the letter is the key.  In each
# permutation, the first read has a snapshot from before a1 ended, and the second a new one.

setup
{
	SELECT stream.xadd('turns', stream.fields('key', left(job, 1), 'job', job), (n || '-0')::stream.streampos)
	FROM unnest(ARRAY['a1', 'a2', 'b1']) WITH ORDINALITY AS jobs(job, n);
}
teardown
{
	SELECT stream.xdrop('turns');
}

session worker
step plain { SELECT FROM stream.xgroup_declare('turns', 'g'); }
step ordered { SELECT FROM stream.xgroup_declare('turns', 'g', jsonb_build_object('order_key', 'key')); }
step fair { SELECT FROM stream.xgroup_declare('turns', 'g', jsonb_build_object('order_key', 'key', 'fair_key', 'key')); }
step one_per_key { SELECT FROM stream.xgroup_declare('turns', 'g', jsonb_build_object('fair_key', 'key', 'max_active_per_key', 1)); }
step one_at_all { SELECT FROM stream.xgroup_declare('turns', 'g', jsonb_build_object('max_active', 1)); }
step new_policy { SELECT FROM stream.xgroup_declare('turns', 'g', jsonb_build_object('order_key', 'key', 'retry', '1h')); }
step consume { SELECT fields->>'job' AS job FROM stream.xconsume('turns', 'g', 'w', count => 1); }
step take { SELECT fields->>'job' AS job FROM stream.xreadgroup('turns', 'g', 'w', count => 1); }
step extend { SELECT id FROM stream.xclaim('turns', 'g', 'w', '0', '1-0'); }
step ack { SELECT stream.xack('turns', 'g', '1-0'); }
step release { SELECT stream.xnack('turns', 'g', 'fail', '1-0'); }
step del { SELECT stream.xdel('turns', '1-0'); }
step unordered { SELECT FROM stream.xgroup_declare('turns', 'g', jsonb_build_object('in_order', false)); }
step many_keys
{
	DO $$ BEGIN FOR round IN 1..4 LOOP
		PERFORM stream.xadd('turns', stream.fields('key', round || '.' || n))
		FROM generate_series(1, 1500) n;
		COMMIT;
		PERFORM count(*) FROM stream.xconsume('turns', 'g', 'w', count => 0);
		COMMIT;
	END LOOP; END $$;
}
step many_tenants
{
	SELECT FROM stream.xgroup_declare('turns', 'g', jsonb_build_object('order_key', 'key', 'fair_key', 't'));
	SELECT count(stream.xadd('turns', stream.fields('key', n % 1500, 't', n % 1500)))
	FROM generate_series(1, 3000) n;
}
step consume_all { SELECT count(*) FROM stream.xconsume('turns', 'g', 'w', count => 0); }
step begin { BEGIN; }
step rollback { ROLLBACK; }

session late
step snapshot { BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT; }
step read { SELECT string_agg(fields->>'job', ' ') AS jobs FROM stream.xconsume('turns', 'g', 'l', count => 9); }
step add { SELECT FROM stream.xadd('turns', stream.fields('key', 'a', 'job', 'a3')); }
step count { SELECT count(*) FROM stream.xconsume('turns', 'g', 'l', count => 9); }
step claim { SELECT id FROM stream.xclaim('turns', 'g', 'w', '0', '1-0'); }
step commit { COMMIT; }

# However a1 ends, its key waits for a new snapshot, and the other key does not.
permutation ordered snapshot consume read commit read
permutation ordered take snapshot ack read commit read
permutation ordered take snapshot del read commit read
permutation ordered take snapshot release read commit read
permutation fair snapshot consume read commit read
permutation one_per_key snapshot consume read commit read

# That holds also once the key's record has made room for thousands of others.
permutation ordered unordered snapshot consume many_keys add read commit read

# A read that must pass the keys of over a thousand tenants ends all the same.
permutation many_tenants snapshot consume_all count commit count

# A rollback writes nothing that the next job could miss, nor does it hide an earlier commit.
permutation ordered snapshot begin take rollback read commit read
permutation ordered snapshot consume begin take rollback read commit read
permutation ordered snapshot consume new_policy read commit read

# A change of the keys concerns all jobs.
permutation ordered snapshot consume fair read commit read

# While the keys of pending jobs are unknown, and with max_active 1, all jobs wait.
permutation plain take ordered snapshot ack read commit read
permutation one_at_all snapshot consume read commit read
permutation one_at_all take snapshot ack read commit read
permutation one_at_all take snapshot del read commit read

# Extending a lease ends no job, and a group without an order is not affected.
permutation ordered take snapshot extend claim commit
permutation plain snapshot consume read commit read
