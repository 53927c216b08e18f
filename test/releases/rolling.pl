# A rolling upgrade from 0.2.0: the standby first, then the primary, then the extension.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use ServerCopy;
use StandbyTest;
use StreamTest;
use Test::More;

# For the primary.  The standby runs from the original.
my $copy = ServerCopy->new;

$copy->install('0.2.0');
my $primary = primary_node('primary', install_path => $copy->install_path);
my $version = q{SELECT extversion FROM pg_extension WHERE extname = 'stream'};
my $cursor = q{SELECT string_agg(fields->>'n', ' ') FROM xread('s', '0')};
my $contents = q{
	SELECT stream, length, last_id, (SELECT md5(string_agg(r::text, '')) FROM xrange(stream) r)
	FROM streams;
	SELECT stream, grp, lag, pending, acked, least(last_delivered_id, id_below(oldest_undelivered))
	FROM groups};

is(ask($primary, $version), '0.2.0', 'the primary is old');
ask($primary, PostgreSQL::Test::Utils::slurp_file("$ENV{STREAM_TREE}/test/releases/0.1.0.sql")
	  =~ /(CREATE FUNCTION id_below.*?\$\$;)/s);
change_streams($primary);
ask($primary, q{CALL fold(); SELECT xadd('s', '{"n":1}')});
my $standby = standby_node($primary, 'standby');
change_streams($primary);
replay($primary, $standby);
is(ask($standby, $contents), ask($primary, $contents), 'the new standby reads its streams');

# The old primary does not say that an id is reserved.
my $holder = session($primary, q{BEGIN; SELECT xadd('s', '{"n":2}')});
ask($primary, q{SELECT count(xadd('s', fields('n', 3, 'pad', repeat('x', 100000))))
				FROM generate_series(1, 3)});
replay($primary, $standby);
is(sqlstate($standby, $_), '0A000', "refused: $_")
  for $cursor, q{SELECT xread_many('{s}', '{0}')}, q{CALL xwait('s', '0')}, q{SELECT xtail('s')};
my $reader = session($standby, q{
	BEGIN; DECLARE c CURSOR FOR SELECT fields->>'n' FROM xrevrange('s'); FETCH 1 FROM c});
answer($holder, 'COMMIT');
replay($primary, $standby);
is(ask($standby, q{SELECT xlen('s')}), 5, 'a late commit arrives');
is(answer($reader, 'FETCH ALL FROM c; COMMIT'), "3\n3\n1", 'but not in a scan that began earlier');

$primary->stop;
$copy->install;
$primary->start;
$holder = session($primary, q{BEGIN; SELECT xadd('s', '{"n":4}')});
ask($primary, q{SELECT xadd('s', '{"n":5}')});
replay($primary, $standby);
is(answer($reader, $cursor), '0A000', 'the new library alone does not allow cursors');
ask($primary, 'ALTER EXTENSION stream UPDATE');
replay($primary, $standby);
is(answer($reader, $cursor), '1 2 3 3 3', 'the update does, and an older reservation holds them');
answer($holder, 'COMMIT');
replay($primary, $standby);
is(answer($reader, $cursor), '1 2 3 3 3 4 5', 'until it commits');

my $state = logical_state($primary);
$primary->stop;
promote($standby);
is(logical_state($standby), $state, 'the standby takes over without a restart');
is(ask($standby, 'CALL fold(); SELECT * FROM xcheck()'), '', 'and checkpoints the streams');

done_testing();
