# A call does not pay for each pending job, or each earlier change, of a group that its transaction
# has changed.  Callgrind counts the instructions of a single-user server on two sizes of a queue.
use strict;
use warnings FATAL => 'all';

use IPC::Run;
use NodeTest;
use PostgreSQL::Test::Utils;
use Test::More;

plan skip_all => 'needs Valgrind' unless grep { -x "$_/valgrind" } split /:/, $ENV{PATH};

my @factors = (1, 8);
my ($flat, $linear) = (1.3, 10);    # the most that the larger size may multiply a cost by

my $add = q{SELECT count(xadd(:q, fields('n', n))) FROM generate_series(1, :n) n};
my $read = q{FROM xreadgroup(:q, 'g', 'me', count => :n)};
my $retry = "$add; SELECT xnack(:q, 'g', 'FAIL', array_agg(id), delay => '1 day') $read";
my $fail = q{SELECT count(xfail(:q, 'g', 'me', id, '503', false, true))};
my $retrying = q{SELECT count(*) = :n AS ok FROM xjobs(:q, 'g') WHERE state = 'retrying'};

# The setup is committed.  Only the call is counted, and it or its sequel returns "ok".
my @cases = (
	{
		name => 'failing a batch', size => 60, bound => $linear,
		setup => "$add; SELECT count(*) $read",
		call => "$fail FROM xrange(:q)", after => $retrying
	},
	{
		name => 'failing a batch in the transaction that has read it',
		size => 60, bound => $linear,
		setup => $add, call => "$fail $read", after => $retrying
	},
	{
		name => 'xjobs after a repair', size => 60, bound => $linear,
		setup => $retry,
		before => q{BEGIN; SELECT xrun(:q, 'g', array_agg(id)) FROM xrange(:q)},
		call => $retrying, after => 'COMMIT'
	},
	{
		name => 'xjobs after deleting the backlog', size => 60, bound => $linear,
		setup => "$retry; $add",
		before => q{BEGIN; SELECT xdel(:q, array_agg(id)) FROM xrevrange(:q, count => :n);
			SELECT xrun(:q, 'g', id) FROM xrange(:q, count => 1)},
		call => $retrying, after => 'COMMIT'
	},
	{
		name => 'a page of xjobs after one repair', size => 200, bound => $flat,
		setup => $retry,
		before => q{BEGIN; SELECT xrun(:q, 'g', id) FROM xrange(:q, count => 1)},
		call => q{SELECT count(*) = 5 AS ok FROM xjobs(:q, 'g', count => 5)}, after => 'COMMIT'
	},
	{
		name => 'xjob between repairs', size => 500, bound => $flat,
		setup => $retry,
		call => q{SELECT sum(xcancel(:q, 'g', e.id)) = 20 AS ok
			FROM xrange(:q, count => 20) e, xjob(:q, e.id) job WHERE job.state = 'retrying'}
	},
	{
		name => 'xjob for a job that is gone, after a repair', size => 200, bound => $flat,
		setup => $retry,
		before => q{BEGIN; SELECT xrun(:q, 'g', id) FROM xrange(:q, count => 1)},
		call => q{SELECT state = 'gone' AS ok FROM xjob(:q, '1-0')}, after => 'COMMIT'
	},
	{
		name => 'a second bulk DELETE', size => 200, bound => $linear,
		setup => $add,
		before => q{BEGIN;
			CREATE FOREIGN TABLE t(id streamid, n int) SERVER stream OPTIONS (stream :q);
			DELETE FROM t WHERE n % 2 = 0},
		call => 'DELETE FROM t WHERE n % 2 = 1', after => 'SELECT xlen(:q) = 0 AS ok; ROLLBACK'
	},
	{
		name => 'copying and deleting chosen ids', size => 200, bound => $linear,
		setup => $add,
		before => q{BEGIN;
			CREATE FOREIGN TABLE t(id streamid, n int) SERVER stream OPTIONS (stream :q);
			CREATE TABLE chosen AS SELECT id FROM t WHERE n % 2 = 0;
			CREATE TABLE saved(LIKE t)},
		call => q{WITH a AS (INSERT INTO saved SELECT * FROM t WHERE id = ANY (ARRAY(TABLE chosen)))
			DELETE FROM t WHERE id = ANY (ARRAY(TABLE chosen))},
		after => 'SELECT xlen(:q) = :n / 2 AND count(*) = :n / 2 AS ok FROM saved; ROLLBACK'
	},
	{
		name => 'listing the streams that the transaction has used', size => 100, bound => $linear,
		setup => $add,
		before => q{BEGIN; SELECT count(xdeclare('room' || n)) FROM generate_series(1, :n) n},
		call => 'REASSIGN OWNED BY app TO app',
		after => q{SELECT xexists('room' || :n) AS ok; ROLLBACK}
	},
	{
		name => 'a loop that commits', size => 500, bound => $flat,
		setup => "$retry; $add",
		call => q{DO $$ DECLARE job record; BEGIN FOR batch IN 1..10 LOOP
			FOR job IN SELECT * FROM xconsume(:q, 'g', 'me', 2) LOOP COMMIT; END LOOP;
			END LOOP; END $$},
		after => q{SELECT lag = :n - 20 AND pending = :n AS ok FROM groups WHERE stream = :q}
	});

my $node = primary_node('main', conf => "stream.max_workers = 0\njit = off\n");
my $profiles = PostgreSQL::Test::Utils::tempdir();
my $dump = 'SELECT pg_backend_pid()';    # ends a profile
my ($setup, $script) = ('', "SET ROLE app\n");

# The first run of each case fills the caches.
my @runs = ($factors[0], @factors);
for my $case (@cases)
{
	for my $run (0 .. $#runs)
	{
		my %value = (q => "'$case->{name} $run'", n => $case->{size} * $runs[$run]);
		my $line = sub { (shift // '') =~ s/:([qn])\b/$value{$1}/gr =~ tr/\n/ /r . "\n" };

		$setup .= $line->("SELECT xqueue(:q, 'g'); $case->{setup};");
		$script .= $line->($_) for $case->{before}, $dump, $case->{call}, $dump, $case->{after};
	}
}
ask($node, qq{
	CREATE ROLE app;
	GRANT USAGE ON SCHEMA stream TO app;
	GRANT CREATE ON SCHEMA public TO app;
	GRANT INSERT ON streams TO app;
	SET ROLE app;
	$setup});
$node->stop;

my ($out, $err);
IPC::Run::run(
	[
		qw(valgrind -q --tool=callgrind --vgdb=no --dump-before=pg_backend_pid),
		"--callgrind-out-file=$profiles/profile",
		qw(postgres --single -c exit_on_error=on -D), $node->data_dir, 'postgres'
	],
	\$script, \$out, \$err) or die "the server has failed: $err";
is(scalar(() = $out =~ /ok = "t"/g), @cases * @runs, 'all calls have the right result');

my $profile = 0;
for my $case (@cases)
{
	my (undef, $small, $large) =
	  map { slurp_file("$profiles/profile." . ($profile += 2)) =~ /^totals: (\d+)/m } @runs;

	note "$case->{name}: $small and $large instructions";
	cmp_ok($large / $small, '<=', $case->{bound}, $case->{name});
}

done_testing();
