# Cancelled jobs are stored in formats that 0.15.0 cannot read.  None is written before ALTER
# EXTENSION UPDATE.  After it, a standby or follower on 0.15.0 says so, and loses nothing.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use Replication qw(replication_conf run_in start_follower subscribe catch_up);
use ServerCopy;
use StandbyTest;
use StreamTest;
use Test::More;

my %copy = map { $_ => ServerCopy->new } qw(primary replicas);
my $conf = replication_conf() . "search_path = 'public, stream'\nhot_standby_feedback = on\n";

$_->install('0.15.0') for values %copy;
my %old = (install_path => $copy{replicas}->install_path);
my $primary = stream_node('primary', install_path => $copy{primary}->install_path,
	streaming => 1, conf => $conf);
my $source = [ $primary, 'postgres' ];
my $follower = [ stream_node('follower', %old, conf => $conf), 'follower' ];

ask($primary, q{
	SELECT xgroup_declare('q', 'g'), xadd('q', fields('n', n), n || '-0')
	FROM generate_series(1, 4) n});
start_follower($source, $follower);
subscribe($source, $follower);
my $standby = standby_node($primary, 'standby', undef, %old);

my $states = q{SELECT string_agg(state, ' ' ORDER BY e.id) FROM xrange('q') e, xjob('q', e.id)};
my $refusal = qr/55000: [^\n]* newer than the loaded library.*HINT:  Install/s;

sub errors
{
	my ($node, $dbname, $sql) = @_;

	return ($node->psql($dbname, "\\set VERBOSITY verbose\n$sql"))[2];
}

sub change
{
	my ($sql) = @_;

	ask($primary, $sql);
	replay($primary, $standby);
	return catch_up($source, $follower);
}

$primary->stop;
$copy{primary}->install;
$primary->start;

change(q{SELECT xcancel('q', 'g', '1-0')});
is(ask($_, $states), 'finished waiting waiting waiting', $_->name . ': before the update')
  for $primary, $standby;
change('CALL fold()');
$standby->restart;
is(ask($standby, $states), 'finished waiting waiting waiting', 'and from a checkpoint');

ask($primary, 'CREATE DATABASE updated');
my $export = ask($primary, q{
	CREATE EXTENSION stream;
	SELECT xgroup_declare('q', 'g'), xcancel('q', 'g', xadd('q', '{"n": 1}')) \gset
	SELECT xexport('q')}, 'updated');
like(errors($primary, 'postgres', "SELECT ximport('imported', '$export')"),
	qr/55000: .*HINT:  Run ALTER EXTENSION/s, 'an import does not drop its cancellations');

# The session must notice that its update was rolled back, and that the next one was not.
change(q{
	BEGIN; ALTER EXTENSION stream UPDATE; SELECT xcancel('q', 'g', '2-0'); ROLLBACK;
	SELECT xcancel('q', 'g', '2-0');
	ALTER EXTENSION stream UPDATE;
	SELECT xcancel('q', 'g', '3-0')});
my $updated = 'finished finished cancelled waiting';
my $promote = 'ALTER SUBSCRIPTION follower DISABLE; CALL promote()';

is(ask($primary, $states), $updated, 'the update begins the record');
for my $stored ('journal', 'checkpoint')
{
	change('CALL fold(); CALL fold()') if $stored eq 'checkpoint';
	like(errors($standby, 'postgres', $states), $refusal, "the standby refuses the $stored");
	like(errors(@$follower, $promote), $refusal, 'and so does the follower');
	run_in($follower, 'ALTER SUBSCRIPTION follower ENABLE');
}

$_->stop for $standby, $follower->[0];
$copy{replicas}->install;
$_->start for $standby, $follower->[0];
is(ask($standby, $states), $updated, 'the upgraded standby has the record');
catch_up($source, $follower);
is(run_in($follower, "ALTER EXTENSION stream UPDATE; $promote; $states"),
	$updated, 'and so has the follower');

done_testing();
