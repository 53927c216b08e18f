# While a fold is at work on a stream, commands that need the stream alone wait for the
# fold's transaction, and then do what they should.  All others go on.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main');

# A session that waits for a lock of this kind.
sub waits
{
	my ($type, $what) = @_;
	return wait_for {
		$node->safe_psql('postgres', qq{SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND wait_event = '$type'})
	} $what;
}

# A fold that has its part in the stream and waits for the shelf.
sub held_fold
{
	$node->safe_psql('postgres', q{
		SET search_path = public, stream;
		SELECT xdrop('s'), xdrop('t');
		SELECT count(xadd('s', fields('n', n), n || '-0')) FROM generate_series(1, 1000) n;
		SELECT xgroup_create('s', 'g'), xgroup_create('s', 'old');
		SELECT count(*) FROM xreadgroup('s', 'g', 'a', count => 20)});
	my $holder = background($node, q{
		BEGIN;
		LOCK TABLE stream.shelf IN SHARE MODE;
		\echo locked
		SELECT count(*) FROM stream.xread('release', '0', block => '10 minutes')});
	wait_for { $holder->('peek') =~ /locked/ } 'the lock';
	my $fold = background($node, 'CALL stream.fold()');
	waits('relation', 'the fold');
	return ($holder, $fold);
}

my @alone = (
	# command, what is seen afterwards
	[ q{SELECT xdel('s', '{1000-0,999-0}'); SELECT xsetid('s', '998-0', max_deleted_id => '5-0')}, q{SELECT xlen('s'), xtail('s')}, '998|998-0' ],
	[ q{SELECT xtrim('s', 0); SELECT xsetid('s', '10-0', max_deleted_id => '5-0')}, q{SELECT xadd('s', '{"a":1}', '11-0'); SELECT xlen('s')}, "11-0\n1" ],
	[ q{SELECT xdrop('s')}, q{SELECT xexists('s')}, 'f' ],
	[ q{SELECT xrename('s', 't')}, q{SELECT xexists('s'), xlen('t')}, 'f|1000' ],
	[ q{SELECT xdeclare('s', '{"node_max_entries": 7}')},
		q{SELECT xinfo_stream('s')->>'node-max-entries'}, '7' ]);

for my $end ('commits', 'is cancelled', 'is killed')
{
	for my $c (@alone)
	{
		my ($command, $question, $answer) = @$c;
		my ($holder, $fold) = held_fold();
		my ($name) = $command =~ /(x(?:setid|drop|rename|declare).*)/;
		my $waiter = background($node, "SET search_path = public, stream;\n$command;\n\\echo done");

		waits('transactionid', $name);
		unlike($waiter->('peek'), qr/done/, "$name waits");
		if ($end eq 'is cancelled')
		{
			$node->safe_psql('postgres', q{SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE query LIKE 'CALL%'});
			$fold->();
		}
		elsif ($end eq 'is killed')
		{
			# by the administrator, so the others live on
			$node->safe_psql('postgres', q{SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE query LIKE 'CALL%'});
			$fold->();
		}
		$node->safe_psql('postgres', q{SELECT stream.xadd('release', '{"a":1}')});
		my ($out, $err) = $waiter->();
		like($out, qr/done/, "$name is done once the fold $end") or diag($err);
		$_->() for $holder, $end eq 'commits' ? $fold : ();
		$node->safe_psql('postgres', q{SELECT stream.xdrop('release')});
		is($node->safe_psql('postgres', "SET search_path = public, stream;\n$question"), $answer, "$name: what it should do");

		my $state = logical_state($node);
		for my $again (1, 2)
		{
			$node->stop('immediate');
			$node->start;
			is(logical_state($node), $state, "$name: the same after load $again");
			$node->safe_psql('postgres', 'CALL stream.fold()');
		}
	}
}

# All else goes on; what is removed meanwhile stays away, whether or not the fold commits.
for my $cancel (0, 1)
{
	my ($holder, $fold) = held_fold();

	is($node->safe_psql('postgres', q{
		SET search_path = public, stream;
		SET statement_timeout = '20s';
		SELECT xadd('s', '{"a":1}', '1001-0'), xlen('s');
		SELECT count(fields) FROM xrange('s');
		SELECT count(id) FROM xreadgroup('s', 'g', 'b', count => 5);
		SELECT xack('s', 'g', '{1-0,2-0}'), xnack('s', 'g', 'FAIL', '{3-0}');
		SELECT xdel('s', '{10-0,500-0,990-0}'), xtrim('s', 990);
		SELECT xgroup_create('s', 'new'), xgroup_destroy('s', 'old'), xgroup_setid('s', 'new', '700');
		SELECT xgrant('s', 'SELECT', 'pg_monitor') IS NOT NULL;
		SELECT xadd('made', '{"a":1}', '1-0');
		BEGIN; SELECT xtrim('s', 0), xdel('s', '{400-0}'); ROLLBACK;
		SELECT xlen('s')}),
		"1001-0|1001\n1001\n5\n2|1\n3|8\nt|t|\nt\n1-0\n990|0\n990", 'others go on');
	$node->safe_psql('postgres', q{SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE query LIKE 'CALL%'}) if $cancel;
	$fold->() if $cancel;
	$node->safe_psql('postgres', q{SELECT stream.xadd('release', '{"a":1}')});
	$_->() for $holder, $cancel ? () : $fold;
	$node->safe_psql('postgres', q{SELECT stream.xdrop('release'), stream.xdrop('made')});
	my $state = logical_state($node);
	for my $again (1, 2)
	{
		$node->stop('immediate');
		$node->start;
		is(logical_state($node), $state, "the same after load $again");
		$node->safe_psql('postgres', 'CALL stream.fold()');
	}
}

done_testing();
