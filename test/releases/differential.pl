# The same seeded histories give the same rows, errors and states on the last release and on this
# one: through SQL, the Redis port and both libraries.  The programs in histories/ print them.
#
# Programs that a release once broke must keep working too.
use strict;
use warnings FATAL => 'all';

use IPC::Run ();
use JSON::PP qw(encode_json);
use List::Util qw(first max);
use LongCaller qw(long_caller_setup long_caller);
use PostgreSQL::Test::Utils;
use RedisPort;
use ServerCopy;
use StreamTest;
use Test::More;
use Workers qw(install_clients);

my $HISTORIES = $ENV{HISTORIES} // 48;
my $here = "$ENV{STREAM_TREE}/test/releases";
my $release = (slurp_file("$here/list") =~ /^(\d\S*)/mg)[-1];
my $copy = ServerCopy->new;

# A history leaves out only what the changelog lists as corrected since that release.  It marks the
# place with "# corrected: " and some words of the entry.
my $changes = slurp_file("$ENV{STREAM_TREE}/CHANGELOG.md") =~ s/^## \Q$release\E\n.*//msr;

for my $words (slurp_file("$here/histories/calls.py") =~ /# corrected: (.*)/g)
{
	like($changes =~ s/\s+/ /gr, qr/\Q$words/, "the changelog has: $words");
}

$copy->install($release);

# Background retention would act at different moments on the two.  The memory is the default.
my @conf = (conf => "stream.max_workers = 0\nstream.memory = '256MB'");
my @old = port_node('old', @conf, install_path => $copy->install_path);
my @new = port_node('new', @conf);
my $version = q{SELECT extversion FROM pg_extension WHERE extname = 'stream'};

isnt($old[0]->safe_psql('postgres', $version), $new[0]->safe_psql('postgres', $version),
	'the servers run two releases');

# Runs a program as an ordinary role in an empty database, and returns its histories.
sub histories
{
	my ($node, @command) = @_;
	my ($out, $err);

	$node->safe_psql('postgres', q{
		SET client_min_messages = error;
		SELECT stream.xdrop(stream) FROM stream.streams;
		DROP TABLE IF EXISTS written;
		CREATE TABLE written (stream text, n int);
		GRANT ALL ON written TO app});
	local @ENV{qw(PGHOST PGPORT PGDATABASE PGUSER PYTHONUTF8)} =
	  ($node->host, $node->port, 'postgres', 'app', 1);
	IPC::Run::run(\@command, '>', \$out, '2>', \$err, IPC::Run::timeout(600))
	  or die "@command has failed: $err";
	append_to_file("$PostgreSQL::Test::Utils::log_path/" . $node->name . '.histories', $out);
	return [ split /^history /m, $out =~ s/\Ahistory //r ];
}

sub agree
{
	my ($what, $before, $after) = @_;

	is(scalar @$after, scalar @$before, "$what: as many histories");
	for my $i (0 .. $#$before)
	{
		my @want = split /\n/, $before->[$i];
		my @got = split /\n/, $after->[$i] // '';
		my $at = first { ($want[$_] // '') ne ($got[$_] // '') } 0 .. max($#want, $#got);

		next if ok(!defined $at, "$what: history $want[0]");
		my @steps = grep { !/^ / } @want[ 0 .. $at - 1 ];

		diag(join "\n", map { substr($_, 0, 400) } @steps[ max($#steps - 3, 0) .. $#steps ],
			'before: ' . ($want[$at] // ''), 'now:    ' . ($got[$at] // ''));
	}
	return;
}

# The results that this release corrects: words of the changelog, a query, and both its results.
my @corrections = (
	[
		'in another order',
		q{SELECT count(DISTINCT xadd('digests', message, producer => 'p'))
			FROM (VALUES ('{"a": null, "b": null}'), ('{"b": null, "a": null}')) m(message)},
		2, 1
	],
	[
		'assigning fields to a `jsonb` variable',
		q{CREATE FUNCTION pg_temp.payload(f streamfields) RETURNS jsonb LANGUAGE plpgsql
			AS 'BEGIN RETURN f; END';
			SELECT pg_temp.payload('{"n": 1}')->'n'},
		'"1"', '1'
	],
	[
		'object of only strings',
		q{CREATE TEMP TABLE file AS SELECT sha256('') AS hash;
			SELECT length(u.hash) FROM file, unpack_row(NULL::file, to_json(file)) u},
		66, 32
	],
	[
		"`xqueue` gave a week's retention",
		q{DO 'BEGIN PERFORM xdeclare(''log''), xqueue(''log'', ''g''); END';
			COMMIT AND CHAIN;
			SELECT maxage IS NULL FROM streams WHERE stream = 'log'},
		'f', 't'
	],
	[
		'`stream.options` left out the groups',
		q{DO 'BEGIN PERFORM xqueue(''new'', ''g''); END';
			SELECT count(grp) FROM options WHERE stream = 'new'},
		0, 1
	],
);

for my $correction (@corrections)
{
	my ($words, $query, @results) = @$correction;
	my $script = "SET search_path = stream; BEGIN; $query; ROLLBACK";

	like($changes =~ s/\s+/ /gr, qr/\Q$words/, "the changelog has: $words");
	is_deeply([ map { $_->safe_psql('postgres', $script) } $old[0], $new[0] ],
		\@results, "corrected: $words");
}

my @seeds = (random_seed() % 1_000_000 * $HISTORIES, $HISTORIES);

agree('calls',
	map { histories($_->[0], '/usr/bin/python3', "$here/histories/calls.py", $_->[1], @seeds) }
	  \@old, \@new);

srand(random_seed());
my @outcomes = qw(ok ok ok ok fail fail snooze fatal);
my @jobs = map {
	{
		n => $_, text => "Jos\x{e9} \"$_\"\n\x{1F600}", nested => { list => [ 1.5, undef, '1' ] },
		k => int(rand(3)) * int(rand(3)), p => int(rand(7)) - 3,
		outcomes => [ (map { $outcomes[ rand @outcomes ] } 1 .. 5), 'ok' ]
	}
} 0 .. 299;
my $plan = PostgreSQL::Test::Utils::tempdir() . '/plan.json';
my @failing = @jobs[ 0 .. 39 ];
my @succeeding = map { +{ %$_, outcomes => ['ok'] } } @failing;

sub run
{
	my ($name, $jobs, $concurrency, %policy) = @_;

	return {
		name => $name, jobs => $jobs, concurrency => $concurrency,
		policy => { max_deliveries => 3, backoff => ['1ms'], %policy }
	};
}

# With a concurrency of 1, the order of the jobs is compared too.
append_to_file($plan, encode_json([
	run('plain', \@jobs, 4),
	run('tenants', \@failing, 4, fair_key => 'k', max_active_per_key => 2),
	run('priorities', \@failing, 4, priority_key => 'p'),
	run('turns', \@succeeding, 1, fair_key => 'k'),
	run('urgency', \@succeeding, 1, priority_key => 'p') ]));

my $app = install_clients();
my %programs = (
	Node => sub { ('node', "$here/histories/library.mjs", $plan, $_[0]) },
	Python => sub {
		('env', "PYTHONPATH=$_[0]", '/usr/bin/python3', "$here/histories/library.py", $plan)
	});
my %current = (Node => "$app/node_modules/pg-stream-worker", Python => $app);

for my $name (sort keys %programs)
{
	my @released = $programs{$name}->("$ENV{STREAM_RELEASES}/$release/clients/" . lc $name);
	my $before = histories($old[0], @released);

	agree($name, $before, histories($new[0], $programs{$name}->($current{$name})));
	agree("$name, not updated", $before, histories($new[0], @released));
}

my (undef, $counts, $messages) =
  $new[0]->psql('postgres', slurp_file("$here/programs/loop_over_rejects.sql"));

is_deeply(
	[ split(' ', $counts), $messages =~ /(?:NOTICE|ERROR): +(.*)/g ],
	[ 6, '4|2', 6, 'rejected -1', 'rejected 0' ],
	'a loop over a writing WITH may have an EXIT');

is_deeply(
	histories($new[0], 'node', "$here/programs/handlers.mjs", $current{Node}),
	[ map { "$_ {1,2,3} 0\n" } qw(rollback helper reuse) ],
	"a handler's db behaves like a pg.Client");

long_caller_setup($new[0]);
is(long_caller($new[0], 'SELECT name, drain(name) FROM tenant', 'SELECT'),
	"ann|1\nbob|2", "a long statement drains each tenant's queue");

done_testing();
