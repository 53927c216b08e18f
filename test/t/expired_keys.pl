# Expired idempotency keys are freed on a full server, on an idle stream and when loading, and leave
# the stored state.  Keys that are still valid stay.
use strict;
use warnings FATAL => 'all';

use FakeClock qw(set_clock with_fake_clock);
use StreamTest;
use Test::More;

# Without checkpoints, a producer does not wait for the stopped clock when memory is full.
# stream.preserve keeps the retention task out until a case wants it.
set_clock(0, 0);
my $node = with_fake_clock(
	sub {
		stream_node('main', conf => "search_path = 'public, stream'\nstream.memory = 8MB\n"
			  . "stream.fold_size = 0\nstream.preserve = on");
	});

sub sql { return $node->safe_psql('postgres', $_[0]) }
sub keys_of { return sql("SELECT xinfo_stream('$_[0]') ->> 'iids-tracked'") }
sub stored { return sql('SELECT sum(length(bytes)) FROM stream.state') }

# Returns the SQLSTATE.  Only the keys stay.
sub add_keys
{
	my ($key, $batches) = @_;

	return sqlstate($node, qq{SET ROLE app; DO \$\$ BEGIN FOR i IN 1..$batches LOOP
		PERFORM xadd_once('$key', '{"n": 1}', gen_random_uuid()::text) FROM generate_series(1, 500);
		PERFORM xtrim('$key', 0);
		COMMIT;
	END LOOP; END \$\$});
}

sql(q{CREATE ROLE app; GRANT INSERT ON streams TO app;
	SELECT xdeclare('daily', '{"idmp_duration": "1 day"}')});
my $repeat = q{SELECT xadd('daily', '{"n": 1}', producer => 'p', iid => 'i')};
my $id = sql($repeat);

is(add_keys('mail', 1000), '53200', 'keys fill the memory');
set_clock(1, 39);
is(add_keys('mail', 2), '53200', 'none is freed before it expires');
set_clock(1, 40);
is(add_keys('other', 10), '', 'expired keys make room for another stream');
is(sql($repeat), $id, 'a valid key still finds its entry');

# Background work waits for time to pass, so the rest uses the real clock.
sql(q{SELECT xdrop('mail'), xdrop('other'); CALL fold()});
$node->restart;
sql(q{SET ROLE app; SELECT xdeclare('idle', '{"idmp_duration": "1s"}')});
add_keys('idle', 1);
my $expiry = sql(q{CALL fold(); SELECT now() + '1s'});
wait_for { sql("SELECT now() > '$expiry'") eq 't' } 'the keys to expire';
cmp_ok(stored(), '>', 20_000, 'expired keys are stored');
$node->restart;
is(keys_of('idle'), 0, 'but not loaded');
is(sql($repeat), $id, 'unlike valid ones');
sql('CALL fold()');
cmp_ok(stored(), '<', 5000, 'a checkpoint removes them, though the stream has not changed');

$node->append_conf('postgresql.conf',
	"stream.preserve = off\nstream.fold_size = 1MB\nstream.fold_age = 1s");
$node->restart;
sql(q{SELECT xdrop('daily')});
is(add_keys('idle', 1), '', 'a stream gets keys and falls idle');
sql('CALL fold()');
ok((wait_for { keys_of('idle') == 0 } 'expiry'), 'background work frees them');
ok((wait_for { stored() < 5000 } 'a checkpoint'), 'and has the state rewritten');
is(sql('SELECT * FROM xcheck()'), '', 'the streams are sound');

done_testing();
