# One handler keeps a copy of a captured table, and another a rollup, while sessions change it at
# random and processes are killed.  After each round both equal the table.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use TableChanges qw(changes_conf prepare_changes create_item start_changes);
use Test::More;

my $kills = $ENV{ROUNDS} || 4;
my $backlog = 300;

random_seed();
my $node = stream_node('main', conf => changes_conf());

sub sql { my ($text) = @_; return $node->safe_psql('postgres', $text) }

prepare_changes($node);
sql(<<'SQL');
GRANT EXECUTE ON FUNCTION xhandle TO app;
SET ROLE app;
CREATE TABLE copy(id int PRIMARY KEY, bin int, home int, version bigint);
CREATE TABLE rollup(bin int PRIMARY KEY, items bigint, versions numeric);
CREATE TABLE calls(grp text PRIMARY KEY, jobs bigint, attempt bigint, checksum numeric,
	largest bigint);
CREATE FUNCTION checksum(id streamid, fields streamfields) RETURNS int
	RETURN hashtext(id::text || fields::text);

-- A later TRUNCATE would hide a wrong job from the copy and the rollup, but not from the checksum.
CREATE PROCEDURE tally(batch job[]) LANGUAGE sql AS $$
	INSERT INTO calls AS c
	SELECT grp, count(*), max(attempt), sum(checksum(id, fields)), count(*)
	FROM unnest(batch) GROUP BY grp
	ON CONFLICT (grp) DO UPDATE
	SET jobs = c.jobs + excluded.jobs, attempt = greatest(c.attempt, excluded.attempt),
		checksum = c.checksum + excluded.checksum, largest = greatest(c.largest, excluded.jobs) $$;

-- A change that does not continue from the row's last version makes its job dead.
CREATE FUNCTION keep_copy(job job) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
	change jsonb = unpack_json(job.fields);
	op text = change->>'tg_op';
BEGIN
	CALL tally(ARRAY[job]);
	DELETE FROM copy WHERE op = 'TRUNCATE';
	IF op IN ('UPDATE', 'DELETE') THEN
		DELETE FROM copy WHERE copy = jsonb_populate_record(NULL::copy,
			coalesce(change->'tg_old', change));
		ASSERT FOUND, change::text;
	END IF;
	INSERT INTO copy SELECT * FROM jsonb_populate_record(NULL::copy, change)
	WHERE op IN ('INSERT', 'UPDATE');
END $$;

CREATE FUNCTION keep_rollup(jobs job[]) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
	emptied streamid = (SELECT id FROM unnest(jobs)
		WHERE unpack_json(fields)->>'tg_op' = 'TRUNCATE' ORDER BY id DESC LIMIT 1);
BEGIN
	CALL tally(jobs);
	DELETE FROM rollup WHERE emptied IS NOT NULL;
	INSERT INTO rollup AS t
	SELECT (r->>'bin')::int, sum(sign), sum(sign * (r->>'version')::bigint)
	FROM unnest(jobs) j, unpack_json(j.fields) change,
		LATERAL (VALUES (change, CASE change->>'tg_op' WHEN 'DELETE' THEN -1 ELSE 1 END),
			(change->'tg_old', -1)) AS side(r, sign)
	WHERE r ? 'bin' AND (j.id > emptied) IS NOT FALSE GROUP BY 1
	ON CONFLICT (bin) DO UPDATE
	SET items = t.items + excluded.items, versions = t.versions + excluded.versions;
END $$;

-- A last attempt runs alone, so with max_deliveries 1 no batch would have two jobs.
SELECT xgroup_declare('typed', g, '{"max_deliveries": 2, "backoff": ["10ms"]}')
FROM unnest('{copy,rollup}'::text[]) g;
SELECT xhandle('typed', 'copy', 'keep_copy'), xhandle('typed', 'rollup', 'keep_rollup');
SQL

sub await_changes
{
	my ($n) = @_;
	my $target = sql(q{SELECT xlen('typed')}) + $n;

	return wait_for { sql(q{SELECT xlen('typed')}) >= $target } 'changes';
}

# The handlers keep up with the sessions, so only a pause gives them large batches.
sub build_backlog
{
	my $declare = q{SELECT xgroup_declare(stream, grp, '{"paused": %s}') FROM handlers};

	sql(sprintf($declare, 'true'));
	await_changes($backlog);
	return sql(sprintf($declare, 'false'));
}

sub kill_at_random
{
	my $type = rand(3) < 2 ? 'stream handler' : 'client backend';

	await_changes(100 + int(rand(200)));
	return wait_for {
		my @pids = split /\n/, sql(
			"SELECT pid FROM pg_stat_activity WHERE usename = 'app' AND backend_type = '$type'");

		@pids && kill_process($node, $pids[ rand(@pids) ]);
	} "a $type to kill";
}

sub check
{
	my ($what) = @_;
	my $entries = sql(q{SELECT count(*), 1, sum(checksum(id, fields)) FROM xrange('typed')});

	wait_for { sql('SELECT sum(waiting + active + retrying) FROM queues') == 0 } 'the handlers';
	is(sql('TABLE copy ORDER BY id'), sql('TABLE item ORDER BY id'), "$what: the copy is exact");
	is( sql('SELECT * FROM rollup WHERE items <> 0 OR versions <> 0 ORDER BY bin'),
		sql('SELECT bin, count(*), sum(version) FROM item GROUP BY bin ORDER BY bin'),
		"$what: the rollup is exact");
	is( sql('SELECT grp, jobs, attempt, checksum FROM calls ORDER BY grp'),
		"copy|$entries\nrollup|$entries",
		"$what: each change is applied once, at attempt 1")
	  or diag(sql(q{SELECT error FROM xjobs_range('typed', 'copy', 'dead') LIMIT 3}));
	return;
}

create_item($node, rand(2) < 1);
for my $round (1 .. $kills)
{
	my $finish = start_changes($node, 20_000);

	build_backlog() if $round % 2 == 1;
	kill_at_random();
	is(join("\n", grep { /ERROR/ } $finish->()), '', "kill $round: no unexpected error");
	check("kill $round");
}
is(join("\n", start_changes($node, 50)->()), '', 'no unexpected error');
check('at the end');
cmp_ok(sql('SELECT max(largest) FROM calls'), '>=', $backlog, 'the rollup has had a large batch');

done_testing();
