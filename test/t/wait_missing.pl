# stream.activity shows who waits for a stream that does not exist yet.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

bound_wakeups();

my $node = stream_node('wait_missing');
$node->safe_psql('postgres', q{
	ALTER DATABASE postgres SET search_path = public, stream;
	CREATE ROLE reader; CREATE ROLE other; CREATE ROLE watcher IN ROLE pg_monitor;
	GRANT USAGE ON SCHEMA stream TO reader, other, watcher});
$node->safe_psql('postgres', q{SELECT xdeclare('there'), xgrant('there', 'SELECT', 'reader')});

sub seen
{
	my ($role) = @_;

	return $node->safe_psql('postgres', qq{
		SET ROLE $role;
		SELECT string_agg(stream || ' ' || state, ', ' ORDER BY stream) FROM activity});
}

for my $wait (
	[ q{SELECT count(*) FROM xread('later', '0', block => '1 h')}, 'later waiting' ],
	[ q{CALL xwait('later', '0', '1 h')}, 'later waiting' ],
	[ q{SELECT count(*) FROM xread_many('{there,later,never}', '{0,0,0}', block => '1 h')}, 'later waiting, never waiting, there waiting' ])
{
	my ($sql, $expected) = @$wait;
	my $reader = background($node, "SET ROLE reader; $sql");

	wait_for { $node->safe_psql('postgres', q{SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Extension' AND query ~ 'xread|xwait'}) eq '1' } 'the reader';
	is(seen('none'), $expected, $sql);
	is(seen('watcher'), $expected, 'for pg_monitor too');
	is(seen('reader'), $expected, 'and for the reader');
	is(seen('other'), '', 'but not for everybody');
	$node->safe_psql('postgres', q{SELECT xadd('later', fields('n', 1)), xgrant('later', 'SELECT', 'reader')});
	$node->safe_psql('postgres', q{SELECT xadd('there', fields('n', 1))}) if $expected =~ /there/;
	$reader->();
	is(seen('none'), '', 'nobody when it is over');
	$node->safe_psql('postgres', q{SELECT xdrop('later')});
}

done_testing();
