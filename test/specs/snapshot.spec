# The race: a reader under REPEATABLE READ joins the stream with the table its
# producer writes, while producers commit.  It sees both or neither, for as long as
# its snapshot lasts; under READ COMMITTED that holds for each statement.

setup
{
	CREATE TABLE snap(id stream.streamid, n int);
	SELECT stream.xdeclare('v');
	INSERT INTO snap SELECT stream.xadd('v', stream.fields('n', '1'), '1-0'), 1;
}
teardown
{
	DROP TABLE snap;
	SELECT stream.xdrop('v');
}

session p1
step b1 { BEGIN; }
step w1 { INSERT INTO snap SELECT stream.xadd('v', stream.fields('n', '2'), '2-0'), 2; }
step c1 { COMMIT; }
step del1 { SELECT stream.xdel('v', '1-0'); }

session p2
step w2 { INSERT INTO snap SELECT stream.xadd('v', stream.fields('n', '3'), '3-0'), 3; }

session rr
step brr { BEGIN ISOLATION LEVEL REPEATABLE READ; }
step look { SELECT n, s.id, e.fields FROM stream.xrange('v') e FULL JOIN snap s ON s.id = e.id ORDER BY n; }
step cursor { SELECT id FROM stream.xread('v', '0'); }
step count { SELECT stream.xcount('v'), stream.xtail('v'), stream.xinfo_stream_full('v')->'entries' AS entries; }
step own { INSERT INTO snap SELECT stream.xadd('v', stream.fields('n', '9'), '9-0'), 9; }
step crr { COMMIT; }

session rc
step rclook { SELECT n, s.id, e.fields FROM stream.xrange('v') e FULL JOIN snap s ON s.id = e.id ORDER BY n; }

permutation brr look b1 w1 c1 look cursor count rclook crr look
permutation b1 w1 brr look c1 look cursor crr look cursor
permutation brr look b1 w1 w2 look cursor c1 look cursor count rclook crr
permutation brr look w2 own look cursor crr look
# The old snapshot still sees a deleted entry.
permutation brr look del1 look crr
