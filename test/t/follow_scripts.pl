# A follower gets every deletion after a script has set all replica identities on its publisher.
# A null in the publisher's answer is not taken for a position.
use strict;
use warnings FATAL => 'all';

use Replication qw(replication_conf run_in subscribe catch_up);
use StreamTest;
use Test::More;

my $conf = replication_conf() . "search_path = 'public, stream'\nstream.fold_size = 0\n";
my $old = [ stream_node('old', conf => $conf), 'postgres' ];
my $new = [ stream_node('new', conf => $conf), 'postgres' ];

run_in($_, 'CREATE ROLE intern') for $old, $new;
run_in($old, q{
	SELECT xqueue('pay', 'g'), xgrant('pay', 'SELECT', 'intern');
	SELECT format('ALTER TABLE stream.%I REPLICA IDENTITY NOTHING', tablename)
	FROM pg_tables WHERE schemaname = 'stream' \gexec
	CREATE PUBLICATION everything FOR ALL TABLES});
run_in($new, 'CALL follow()');
subscribe($old, $new);
catch_up($old, $new);

run_in($old, q{SELECT xrevoke('pay', 'SELECT', 'intern'), xschedule('pay', '{"n": 1}', now())});
wait_for { run_in($old, q{SELECT xlen('pay')}) } 'the delayed job';
run_in($old, 'CALL fence()');
catch_up($old, $new);
run_in($new, 'ALTER SUBSCRIPTION postgres DISABLE');

run_in($old, q{
	ALTER FUNCTION last_change RENAME TO real_last_change;
	CREATE FUNCTION stream.last_change(OUT lsn pg_lsn, OUT fenced boolean)
		LANGUAGE sql AS 'SELECT NULL::pg_lsn, true'});
like(($new->[0]->psql('postgres', 'CALL promote()'))[2],
	qr/its answer had a null value/, 'promote() does not trust a null');
run_in($new, 'CALL force_promote()') if run_in($new, 'SELECT count(*) FROM following');

is(sqlstate($new->[0], q{SET ROLE intern; SELECT FROM xrange('pay')}),
	'42501', 'a revoked privilege stays revoked');
is(run_in($new, q{CALL upkeep(); SELECT xlen('pay')}), 1, 'a delayed job comes once');

done_testing();
