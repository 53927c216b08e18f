# Random use: one session against a model kept in Python, another with consumer groups, many sessions under
# assertions on the result, and calls of every function with whatever values.  Streams are folded all the time.
# The first two restart the server at random, so what is loaded is compared with the model.
# After a fold everything leaves memory that may.
# Each prints its seed; test/model/*.py --seed repeats a run, --seconds sets how
# long (MODEL_SECONDS here).
use strict;
use warnings FATAL => 'all';

use File::Basename;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $checkpoints = join('', map { "SET stream.test_point = '$_';\nCALL stream.fold();\n" } qw(leave leave-all));
my $node = stream_node('main', conf => "client_min_messages = error\nstream.test_point = 'leave'\n");
my $seconds = $ENV{MODEL_SECONDS} || 15;
my $seed = random_seed();

my $bindir = dirname((split /\n/, `which postgres`)[0]);
my @restarts = ('--pgdata', $node->data_dir, '--bindir', $bindir, '--log', $node->logfile);

command_ok(
	[ '/usr/bin/python3', '-B', "$ENV{STREAM_TREE}/test/model/model_cancelled.py",
		'--seed', $seed % 1_000_000 * 10, '--histories', 10, '--dsn', $node->connstr('postgres') ],
	'model_cancelled');

for my $script (qw(model_single model_groups model_concurrent fuzz_calls))
{
	my $alone = $script =~ /single|groups/;
	my $folder = $alone ? undef : background($node, $checkpoints x 50000, go_on => 1);
	my ($out, $err) = run_command([ '/usr/bin/python3', "$ENV{STREAM_TREE}/test/model/$script.py",
			'--seed', $seed % 1_000_000, '--seconds', $seconds, '--dsn', $node->connstr('postgres'),
			$alone ? @restarts : () ]);

	is($? >> 8, 0, "$script, seed " . $seed % 1_000_000) or diag("$out\n$err");
	note($out);
	$node->_update_pid(1);
	next if $alone;
	$node->safe_psql('postgres', q{SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE query ~ '^(CALL stream.fold|SET stream.test_point)'});
	$folder->();
}
is($node->safe_psql('postgres', 'SELECT count(*) FROM stream.activity'), 0, 'nothing is left open');

# The random calls can leave a fence, TTLs and delayed entries.  Nothing may change from here on.
$node->safe_psql('postgres', 'CALL stream.unfence(); SELECT stream.xpersist(name) FROM stream.catalog');
$node->poll_query_until('postgres', 'SELECT bool_and(stream.xexists(name)) FROM stream.catalog')
  or die 'an expired stream was not dropped';
$node->safe_psql('postgres', 'CALL stream.fence()');
my $state = logical_state($node);
$node->restart;
is(logical_state($node), $state, 'a restart changes nothing');

done_testing();
