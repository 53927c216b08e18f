# A rolling upgrade from the last release: the standby first, then the primary, then the extension.
# That release's libraries add and run jobs all the time, and are not restarted.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use PostgreSQL::Test::Utils;
use ServerCopy;
use StandbyTest;
use StreamTest;
use Test::More;
use Workers qw(owned_database start_command end_program);

my $here = "$ENV{STREAM_TREE}/test/releases";
my $release = (slurp_file("$here/list") =~ /^(\d\S*)/mg)[-1];
my $libraries = "$ENV{STREAM_RELEASES}/$release/clients";
my %copy = map { $_ => ServerCopy->new } qw(primary standby);

$_->install($release) for values %copy;
my $primary = primary_node('primary', install_path => $copy{primary}->install_path,
	conf => "stream.fold_size = '64kB'\nhot_standby_feedback = on\n");
my $env = owned_database($primary, 'shop');
my $version = q{SELECT extversion FROM pg_extension WHERE extname = 'stream'};

ask($primary, q{
	SET ROLE app;
	CREATE TABLE sent (key text, n serial);
	CREATE TABLE done (key text, n int);
	SELECT xqueue('node', 'g'), xqueue('python', 'g')}, 'shop');
my $standby =
  standby_node($primary, 'standby', undef, install_path => $copy{standby}->install_path);

sub start_programs
{
	my ($task) = @_;

	return start_command($env, "$task.mjs", 'node', "$here/programs/rolling.mjs", $task,
		"$libraries/node"),
	  start_command({ %$env, PYTHONPATH => "$libraries/python" },
		"$task.py", '/usr/bin/python3', "$here/programs/rolling.py", $task);
}

# Streams in every state, in a database where nothing else changes them.
sub check_quiet_streams
{
	my ($phase) = @_;

	change_streams($primary);

	# Behind a pending job, a trim deletes runs, which the last release cannot read.
	ask($primary, q{SELECT xdrop('behind'); SELECT xgroup_declare('behind', 'g');
		SELECT xadd('behind', fields('n', n), n || '-0') FROM generate_series(1, 500) n;
		SELECT xack('behind', 'g', id) FROM xreadgroup('behind', 'g', 'w', count => 0)
		WHERE id > '1-0';
		CALL fold()});
	replay($primary, $standby);
	is( ask($primary, q{BEGIN; SELECT xtrim('behind', 10, refs => 'ACKED');
			SELECT deleting < 100 FROM activity WHERE stream = 'behind'; COMMIT}),
		$phase eq 'updated' ? "490\nt" : "490\nf",
		"$phase: only an updated primary deletes runs");
	replay($primary, $standby);
	is(logical_state($standby), logical_state($primary), "$phase: the standby has the streams");
	return;
}

sub check_jobs
{
	my ($phase) = @_;
	my $newest = ask($primary, 'SELECT coalesce(max(n), 0) FROM sent', 'shop');
	my $busy = "SELECT key FROM done WHERE n > $newest GROUP BY 1 HAVING count(*) >= 50 ORDER BY 1";

	wait_for { ask($primary, $busy, 'shop') eq "node\npython" } "$phase: new jobs to finish";
	replay($primary, $standby);
	is( ask($standby, q{
			SELECT key, count(*) = (SELECT count(*) FROM xrange(key))
			FROM sent GROUP BY 1 ORDER BY 1}, 'shop'),
		"node|t\npython|t",
		"$phase: on the standby, each row has its job");
	return;
}

sub upgrade
{
	my ($node) = @_;

	$node->stop;
	$copy{ $node->name }->install;
	$node->start;
	return;
}

my @workers = start_programs('work');
my @producers = start_programs('produce');

is(ask($primary, $version, 'shop'), $release, 'the extension is old');
for my $step (
	[ 'before', sub { } ],
	[ 'new standby', sub { upgrade($standby) } ],
	[ 'new primary', sub { upgrade($primary) } ],
	[ 'updated', sub { ask($primary, 'ALTER EXTENSION stream UPDATE', $_) for qw(shop postgres) } ])
{
	my ($phase, $action) = @$step;

	$action->();
	check_jobs($phase);
	check_quiet_streams($phase);
}
isnt(ask($standby, $version, 'shop'), $release, 'the extension is new');

is(end_program($_, 'KILL'), 9, 'a producer was still running') for @producers;
ask($primary, 'BEGIN; LOCK sent; COMMIT', 'shop');
my $unfinished = 'SELECT sum(waiting + active + retrying + delayed) FROM queues';
wait_for { ask($primary, $unfinished, 'shop') == 0 } 'the last jobs';
is(end_program($_, 'KILL'), 9, 'a worker was still running') for @workers;

replay($primary, $standby);
my @state = map { logical_state($primary, $_) } qw(shop postgres);
$primary->stop;
promote($standby);
is_deeply([ map { logical_state($standby, $_) } qw(shop postgres) ],
	\@state, 'the standby takes over without a restart');
is(ask($standby, '(TABLE sent EXCEPT ALL TABLE done) UNION ALL (TABLE done EXCEPT ALL TABLE sent)',
		'shop'), '', 'each job has run once');
is(ask($standby, 'CALL fold(); SELECT * FROM xcheck()', $_), '', "$_: nothing is corrupt")
  for qw(shop postgres);

is(join("\n", slurp_file($_->logfile) =~ /ERROR:.*/g), '', $_->name . ': no error in the log')
  for $primary, $standby;

done_testing();
