# Dumps of saved streams: each way to dump and restore gives the same streams, which can
# be folded and loaded again.  Each dump made while sessions write and fold is whole.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $rounds = $ENV{ROUNDS} || 4;
my $node = stream_node('main', conf => "stream.memory = '512MB'\n");
my $dir = PostgreSQL::Test::Utils::tempdir();

my %formats = (
	plain => [ [ '-Fp' ], undef ],
	custom => [ [ '-Fc' ], [] ],
	directory => [ [ '-Fd', '-j2' ], [ '-j2' ] ],
	data => [ [ '-Fc', '--data-only' ], [ '--data-only' ] ]);

sub restore
{
	my ($format, $db) = @_;
	my ($dump, $restore) = @{ $formats{$format} };
	my $file = "$dir/$db";

	$node->safe_psql('postgres', "CREATE DATABASE $db");
	$node->safe_psql($db, 'CREATE EXTENSION stream; CREATE TABLE changes(round int); CREATE TABLE load(tx int, k int)') if $format eq 'data';
	$node->command_ok([ 'pg_dump', @$dump, '-f', $file, '-d', $node->connstr('postgres') ], "$db: dumped");
	$node->command_ok(
		$restore
		? [ 'pg_restore', @$restore, '--exit-on-error', '-d', $node->connstr($db), $file ]
		: [ 'psql', '-Xq', '-v', 'ON_ERROR_STOP=1', '-f', $file, '-d', $node->connstr($db) ],
		"$db: restored");
	return;
}

# What was restored is not folded before somebody writes.
sub use_it { return $node->safe_psql($_[0], q{SELECT stream.xdeclare('x'); SELECT stream.xdrop('x')}) }

start_load($node, 0, 0);				# the table
$node->safe_psql('postgres', q{SELECT stream.xdeclare('load')});

# Saved once, and changed since in part; the journal tables take turns.
for my $format (sort keys %formats)
{
	change_streams($node);
	$node->safe_psql('postgres', 'CALL stream.fold()');
	change_streams($node);
	my $state = full_state($node);

	restore($format, $format);
	is(full_state($node, $format), $state, "$format: the same");
	$node->restart;
	is(full_state($node, $format), $state, "$format: after a restart");
	use_it($format);
	$node->safe_psql($format, 'CALL stream.fold()');
	$node->restart;
	is(full_state($node, $format), $state, "$format: after a fold and a restart");
	change_streams($node, $format);
	$node->safe_psql($format, 'CALL stream.fold()');
	my $changed = full_state($node, $format);
	$node->restart;
	is(full_state($node, $format), $changed, "$format: and it works on");
	is(full_state($node), $state, "$format: the first database knows nothing of it");
}

# The table and the stream were written by the same transactions.
my $load = start_load($node, 2, 20000);
my $folder = background($node, "CALL stream.fold();\n" x 100000);
wait_for { slurp_file($load->[0]->{acks}) =~ /ack/ } 'the load';
for my $round (1 .. $rounds)
{
	my $format = (sort keys %formats)[ $round % 4 ];
	my $db = "load_$round";

	restore($format, $db);
	for my $again (0, 1)
	{
		is($node->safe_psql($db, q{
			SELECT count(*) > 0 FROM load;
			SELECT count(*) FROM
				((SELECT (fields->>'tx')::int, (fields->>'k')::int FROM stream.xrange('load') EXCEPT ALL SELECT tx, k FROM load)
				UNION ALL
				(SELECT tx, k FROM load EXCEPT ALL SELECT (fields->>'tx')::int, (fields->>'k')::int FROM stream.xrange('load'))) d}),
			"t\n0", "$db: the dump is whole");
		use_it($db);
		$node->safe_psql($db, 'CALL stream.fold()');
	}
	$node->safe_psql('postgres', "DROP DATABASE $db");
}
$node->safe_psql('postgres', q{SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()});
$folder->();
stop_load($load);

done_testing();
