# Readers that are connected while a standby is promoted.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StandbyTest;
use StreamTest;
use Test::More;

my $primary = primary_node('primary');
my $both = q{SELECT count(fields), (SELECT count(*) FROM made) FROM xrange('s')};

ask($primary, q{
	CREATE TABLE made (n int);
	CREATE PROCEDURE make(count int) LANGUAGE sql AS $$
		WITH i AS (INSERT INTO made SELECT generate_series(1, count) RETURNING n)
		SELECT count(xadd('s', fields('n', n, 'pad', repeat('x', 200)))) FROM i $$;
	CALL make(3000);
	CALL fold();
	CALL make(2000)});
my $standby = standby_node($primary, 'standby');

# This one never loads the streams before its promotion.
my $cold = standby_node($primary, 'cold', 'stream.max_workers = 0');
replay($primary, $standby, $cold);

my $repeatable = 'BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM made';
my @old = map { session($_, $repeatable) } $standby, $cold, $cold;
my $scan = session($standby, q{
	BEGIN; DECLARE c CURSOR FOR SELECT 1 FROM xrange('s'); FETCH 1 FROM c});

# The stream is rebuilt at the promotion, because two commits have passed each other.
my $resume = pause_at($primary, 'xact-journaled', 'CALL make(1)');
ask($primary, 'CALL make(1)');
replay($primary, $standby);
is(ask($standby, $both), '5001|5001', 'the standby reads between two commits');
$resume->();
ask($primary, q{SELECT xadd('gone', '{"a":1}'); SELECT xdrop('gone')});
replay($primary, $standby, $cold);
my @blocked = map { background($standby, $_) } q{CALL xwait('s', '$')},
  q{SELECT fields->>'n' FROM xread('s', '$', block => '0')};
wait_for { ask($standby, q{SELECT count(*) FROM activity WHERE state = 'waiting'}) == 2 } 'readers';

$primary->stop('immediate');
promote($_) for $standby, $cold;
ask($standby, 'CALL make(1)');
is(answer($old[0], $both), '5000|5000', 'a snapshot from before the promotion stays exact');
is(scalar(split /\n/, answer($scan, 'FETCH ALL FROM c')), 4999, 'so does a running scan');
like(($blocked[0]->())[0], qr/^t\|/, 'xwait is woken by the first write');
is(($blocked[1]->())[0], '1', 'so is xread');

is(answer($old[1], $both), '72000', 'a snapshot from before the load sees no entry without its row');
is(ask($cold, $both), '5002|5002', 'another sees both');
is(answer($old[2], $both), '72000', 'nor once the streams are loaded');
ask($cold, 'CALL make(1)');
is(answer($_, "ROLLBACK; CALL make(0); $both"), '5003|5003', 'the next transaction can write')
  for @old, $scan;
$_->quit for @old, $scan;

# Numbers of journal rows, of their pieces and of streams must not be used twice.
ask($standby, q{CALL make(2000); SELECT xadd('new', '{"a":1}')});
my $state = logical_state($standby);
$standby->stop('immediate');
$standby->start;
is(logical_state($standby), $state, 'what it writes afterwards survives a crash');

done_testing();
