# One handler keeps a copy of a captured table, and another a rollup, while sessions change it at
# random and processes are killed.  After each round both equal the table.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use TableChanges qw(changes_conf prepare_changes create_item start_changes);
use Test::More;

my $kills = $ENV{ROUNDS} || 4;

random_seed();
my $node = stream_node('main', conf => changes_conf());

sub sql { my ($text) = @_; return $node->safe_psql('postgres', $text) }

prepare_changes($node);
sql(<<'SQL');
GRANT EXECUTE ON FUNCTION xhandle TO app;
SET ROLE app;
CREATE TABLE copy(id int PRIMARY KEY, bin int, home int, version bigint);
CREATE TABLE rollup(bin int PRIMARY KEY, items bigint, versions numeric);
CREATE TABLE calls(grp text PRIMARY KEY, jobs bigint, attempt bigint);
CREATE PROCEDURE tally(job job, n int) LANGUAGE sql AS $$
	INSERT INTO calls AS c VALUES (job.grp, n, job.attempt) ON CONFLICT (grp)
	DO UPDATE SET jobs = c.jobs + n, attempt = greatest(c.attempt, job.attempt) $$;

-- A change that does not continue from the row's last version makes its job dead.
CREATE FUNCTION keep_copy(job job) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
	change jsonb = unpack_json(job.fields);
	op text = change->>'tg_op';
BEGIN
	CALL tally(job, 1);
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
	CALL tally(jobs[1], cardinality(jobs));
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

SELECT xgroup_declare('typed', g, '{"max_deliveries": 1}') FROM unnest('{copy,rollup}'::text[]) g;
SELECT xhandle('typed', 'copy', 'keep_copy'), xhandle('typed', 'rollup', 'keep_rollup');
SQL

sub kill_at_random
{
	my $target = sql(q{SELECT xlen('typed')}) + 100 + int(rand(200));
	my $type = rand(3) < 2 ? 'stream handler' : 'client backend';

	wait_for { sql(q{SELECT xlen('typed')}) >= $target } 'changes';
	return wait_for {
		my @pids = split /\n/, sql(
			"SELECT pid FROM pg_stat_activity WHERE usename = 'app' AND backend_type = '$type'");

		@pids && kill_process($node, $pids[ rand(@pids) ]);
	} "a $type to kill";
}

sub check
{
	my ($what) = @_;
	my $entries = sql(q{SELECT xlen('typed')});

	wait_for { sql('SELECT sum(waiting + active + retrying) FROM queues') == 0 } 'the handlers';
	is(sql('TABLE copy ORDER BY id'), sql('TABLE item ORDER BY id'), "$what: the copy is exact");
	is( sql('SELECT * FROM rollup WHERE items <> 0 OR versions <> 0 ORDER BY bin'),
		sql('SELECT bin, count(*), sum(version) FROM item GROUP BY bin ORDER BY bin'),
		"$what: the rollup is exact");
	is( sql('TABLE calls ORDER BY grp'),
		"copy|$entries|1\nrollup|$entries|1",
		"$what: each change is applied once, at attempt 1")
	  or diag(sql(q{SELECT error FROM xjobs_range('typed', 'copy', 'dead') LIMIT 3}));
	return;
}

create_item($node, rand(2) < 1);
for my $round (1 .. $kills)
{
	my $finish = start_changes($node, 20_000);

	kill_at_random();
	is(join("\n", grep { /ERROR/ } $finish->()), '', "kill $round: no unexpected error");
	check("kill $round");
}
is(join("\n", start_changes($node, 50)->()), '', 'no unexpected error');
check('at the end');

done_testing();
