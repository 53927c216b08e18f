# 0.15.0 cannot read blocks.  None is written before ALTER EXTENSION UPDATE and the checkpoint after
# it.  From then on, a standby or follower on 0.15.0 says so, and loses nothing.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use PostgreSQL::Test::Utils;
use Replication qw(replication_conf run_in start_follower subscribe catch_up);
use ServerCopy;
use StandbyTest;
use StreamTest;
use Test::More;

my %copy = map { $_ => ServerCopy->new } qw(primary replicas);
my $conf = replication_conf() . q{
search_path = 'public, stream'
hot_standby_feedback = on
stream.memory = '8MB'
stream.fold_size = 0
};

$_->install('0.15.0') for values %copy;
my %old = (install_path => $copy{replicas}->install_path);
my $primary = stream_node('primary', install_path => $copy{primary}->install_path,
	streaming => 1, conf => $conf);
my $source = [ $primary, 'postgres' ];
my $follower = [ stream_node('follower', %old, conf => $conf), 'follower' ];

my $digest = q{SELECT count(*), md5(string_agg(id || fields::text, '')) FROM xrange('s')};
my $refusal = qr/55000: [^\n]* newer than the loaded library.*HINT:  Install/s;
my $promote = 'ALTER SUBSCRIPTION follower DISABLE; CALL promote()';

sub add
{
	my ($key, $entries, $padding) = @_;

	return qq{SELECT count(xadd('$key', fields('n', n, 'v', repeat('x', $padding))))
		FROM generate_series(1, $entries) n;};
}

sub large { return add($_[0], 4000, 3000) }

sub change
{
	my ($sql) = @_;

	ask($primary, $sql);
	return catch_up($source, $follower);
}

# The streams that have blocks.
sub with_blocks
{
	return ask($primary, q{
		SELECT string_agg(DISTINCT name, ' ') FROM shelf JOIN catalog c ON c.id = stream_id
		WHERE is_block(bytes)});
}

sub errors
{
	my ($node, $dbname, $sql) = @_;

	return ($node->psql($dbname, "\\set VERBOSITY verbose\n$sql"))[2];
}

ask($primary, add('s', 2000, 20) . 'CALL fold()');
start_follower($source, $follower);
subscribe($source, $follower);
ask($primary, slurp_file("$ENV{STREAM_TREE}/test/data/segments.sql"));
my $standby = standby_node($primary, 'standby', undef, %old);

$primary->stop;
$copy{primary}->install;
$primary->start;

change(add('s', 2000, 20) . large('early') . q{
	CALL fold(); SELECT xdel('s', id) FROM xrange('s', count => 3); CALL compact('s');
	BEGIN; ALTER EXTENSION stream UPDATE; ROLLBACK; CALL compact('s')});
is(with_blocks(), '', 'no blocks before the update');
replay($primary, $standby);
$standby->restart;
my $expected = ask($primary, $digest);
is(ask($standby, $digest), $expected, 'so the standby reads everything');

change('ALTER EXTENSION stream UPDATE;' . large('between'));
is(with_blocks(), '', 'nor from a large transaction before the next checkpoint');
change(q{CALL compact('s');} . large('late'));
is(with_blocks(), 'late s', 'but after it');
is(ask($primary, 'SELECT bool_and(is_block(bytes)) FROM shelf WHERE stream_id = 1'),
	't', 'a compaction has repacked the rows of 0.15.0');
is(ask($primary, $digest), $expected, 'with the same entries');

replay($primary, $standby);
like(errors($standby, 'postgres', $digest), $refusal, 'the standby refuses them');
like(errors(@$follower, $promote), $refusal, 'and so does the follower');
run_in($follower, 'ALTER SUBSCRIPTION follower ENABLE');

$_->stop for $standby, $follower->[0];
$copy{replicas}->install;
$_->start for $standby, $follower->[0];
is(ask($standby, $digest), $expected, 'the upgraded standby reads them');
catch_up($source, $follower);
is(run_in($follower, "ALTER EXTENSION stream UPDATE; $promote; $digest; SELECT * FROM xcheck()"),
	$expected, 'and so does the follower, though 0.15.0 has compressed them');

done_testing();
