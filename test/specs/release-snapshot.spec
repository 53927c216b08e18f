# A job goes only to a snapshot that sees the commit that made it deliverable, and so the row that
# was corrected with it.  The group has no key and no limit.

setup
{
	CREATE TABLE address AS SELECT n, 'old' AS street FROM generate_series(1, 7) n;
	SELECT stream.xadd('letters', stream.fields('n', n), (n || '-0')::stream.streampos) FROM address;
	SELECT stream.xgroup_declare('letters', 'g', jsonb_build_object('max_deliveries', 3, 'dead_letter', 'returned'));
	SELECT FROM stream.xreadgroup('letters', 'g', 'w');
	CREATE PROCEDURE correct(int) LANGUAGE sql AS $$
		UPDATE address SET street = 'new' WHERE n = $1;
		SELECT stream.xnack('letters', 'g', 'silent', ($1 || '-0')::stream.streamid) $$;
}
teardown
{
	SELECT stream.xdrop('letters'), stream.xdrop('returned');
	DROP PROCEDURE correct;
	DROP TABLE address;
}

session clerk
step release1 { CALL correct(1); }
step release2 { CALL correct(2); }
step release3 { CALL correct(3); }
step release4 { CALL correct(4); }
step release5 { CALL correct(5); }
step release6 { CALL correct(6); }
step bury { SELECT FROM stream.xnack('letters', 'g', 'fatal', '7-0'); }
step move { SELECT FROM stream.xreadgroup('letters', 'g', 'w'); }
step redrive { UPDATE address SET street = 'new' WHERE n = 7; SELECT stream.xredrive('letters', 'g'); }
step postpone { SELECT FROM stream.xnack('letters', 'g', 'fail', '7-0', delay => '1 day'); }
step run { UPDATE address SET street = 'new' WHERE n = 7; SELECT FROM stream.xrun('letters', 'g', '7-0'); }
step all_new { BEGIN; UPDATE address SET street = 'new'; }
step ack { SELECT count(stream.xack('letters', 'g', id)) FROM stream.xrange('letters'); }
step rewind { SELECT FROM stream.xgroup_setid('letters', 'g', '5-0'); COMMIT; }
step pause { SELECT FROM stream.xgroup_declare('letters', 'g', jsonb_build_object('paused', true)); }
step resume { SELECT FROM stream.xgroup_declare('letters', 'g', jsonb_build_object('paused', false)); COMMIT; }
step recreate { SELECT FROM stream.xgroup_destroy('letters', 'g'); SELECT FROM stream.xgroup_declare('letters', 'g'); COMMIT; }
step dismiss { SELECT FROM stream.xgroup_delconsumer('letters', 'g', 'w', release => true); COMMIT; }
step shorten { SELECT FROM stream.xgroup_declare('letters', 'g', jsonb_build_object('retry', '1 ms')); COMMIT; }
step due { CALL stream.xwaitgroup('letters', 'g'); }
step away { SELECT FROM stream.xrename('letters', 'drafts'); }
step back { SELECT FROM stream.xrename('drafts', 'letters'); COMMIT; }

session worker
step snapshot { BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT; }
step read { SELECT n, street FROM stream.xconsume('letters', 'g', 'l', count => 100) JOIN address ON n = (fields->>'n')::int ORDER BY n; }
step commit { COMMIT; }

permutation release1 snapshot release2 read commit read
permutation bury move snapshot redrive read commit read
permutation postpone snapshot run read commit read
permutation snapshot all_new dismiss read commit read
permutation snapshot all_new shorten due read commit read

# These concern the whole group.
permutation ack snapshot all_new rewind read commit read
permutation release1 pause snapshot all_new resume read commit read
permutation snapshot all_new recreate read commit read
permutation release1 away snapshot all_new back read commit read

# More commits than the group remembers one by one.
permutation snapshot release1 release2 release3 release4 release5 release6 read commit read
permutation release1 release2 release3 release4 release5 snapshot release6 read commit read
