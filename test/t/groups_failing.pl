# What a group does with entries that fail, over time: pauses, an outage, a restart.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main');
$node->safe_psql('postgres', 'ALTER DATABASE postgres SET search_path = public, stream');
$node->safe_psql('postgres', q{
	CREATE TABLE done (id streamid);
	CREATE TABLE outage ();
	-- a worker: reads a batch, fails as long as there is an outage; how often it failed
	CREATE PROCEDURE work(key text, n int, batch int, INOUT failed int DEFAULT 0) LANGUAGE plpgsql AS $$
	BEGIN
		FOR i IN 1..n LOOP
			DECLARE ids streamid[];
			BEGIN
				SELECT array_agg(id) INTO ids FROM xreadgroup(key, 'g', 'c', count => batch, noack => true);
				EXIT WHEN ids IS NULL;
				IF to_regclass('outage') IS NOT NULL THEN
					RAISE division_by_zero;
				END IF;
				INSERT INTO done SELECT unnest(ids);
			EXCEPTION WHEN division_by_zero THEN
				failed := failed + 1;
			END;
			COMMIT;
		END LOOP;
	END $$});

sub sql { return $node->safe_psql('postgres', @_) }

# --- an outage ------------------------------------------------------------

sql(q{
	SELECT count(xadd('jobs', fields('n', n), n || '-0')) FROM generate_series(1, 20000) n;
	SELECT xgroup_create('jobs', 'g'), xgroup_declare('jobs', 'g', '{"backoff": ["1 hour"]}')});
is(sql(q{CALL work('jobs', 1000, 100)}), 14,
	'the outage ends with the tenth batch, and trials of the next and the last three entries');
is(sql(q{SELECT failing, lag, pending FROM stream.groups}), '1004|20000|0', 'a thousand entries were touched, and are shown');
is(sql(q{SELECT count(*), min(deliveries), max(deliveries), bool_and(due > now()) FROM stream.pending}), '1004|1|1|t', 'one by one');
sql('DROP TABLE outage');
is(sql(q{CALL work('jobs', 1000, 100); SELECT count(*) FROM done}), "0\n0", 'until their time has come nothing new is handed out');
sql(q{SELECT xgroup_declare('jobs', 'g', '{"backoff": ["1 ms"]}')});

# Their hour is not over; a nack says when they are free.
is(sql(q{SELECT xnack('jobs', 'g', 'FAIL', ARRAY(SELECT id FROM stream.pending)::streamids, force => true)}), 1004, 'somebody gives them back');
sql(q{CALL work('jobs', 10000, 100)});
is(sql(q{SELECT count(*), count(DISTINCT id) FROM done}), '20000|20000', 'all are done, each once');
is(sql(q{SELECT failing, lag, pending FROM stream.groups}), '0|0|0', 'and nothing fails');

# What a consumer has pending fails as often as it likes.
sql(q{
	SELECT count(xadd('held', fields('n', n), n || '-0')) FROM generate_series(1, 1001) n;
	SELECT xgroup_create('held', 'g'), xgroup_declare('held', 'g', '{"backoff": ["1 hour"]}');
	SELECT count(*) FROM xreadgroup('held', 'g', 'c', count => 1000)});
sql(q{BEGIN; SELECT count(*) FROM xreadgroup('held', 'g', 'c', '0', count => 1000); ROLLBACK});
is(sql(q{SELECT id FROM xreadgroup('held', 'g', 'd')}), '1001-0', 'others are not kept from new entries');
sql(q{SELECT xdrop('held')});

# --- a reader sleeps until an entry is due ----------------------------------

my $again = q{
	SELECT xadd('jobs', '{"n":1}') IS NOT NULL;
	BEGIN;
	SELECT count(*) FROM xreadgroup('jobs', 'g', 'c');
	ROLLBACK};
sql(q{SELECT xgroup_declare('jobs', 'g', '{"backoff": ["300 ms"]}')});
sql($again);
is(sql(q{SELECT deliveries FROM xreadgroup('jobs', 'g', 'c', block => '1 min', noack => true, count => 100)}), 1, 'a waiting reader is given it when it is due');
my $reader = $node->background_psql('postgres', timeout => 60);
$reader->query_until(qr/asked/, qq{\\echo asked\nSELECT deliveries FROM xreadgroup('jobs', 'g', 'c', block => '1 min', noack => true, count => 100);\n});
wait_for { sql(q{SELECT count(*) FROM stream.activity WHERE state ~ 'wait'}) eq '1' } 'a reader that waits';
sql(q{SELECT xgroup_declare('jobs', 'g', '{"paused": true}')});
sql($again);
sql(q{SELECT xgroup_declare('jobs', 'g', '{"paused": false}')});
is($reader->query_safe('SELECT 7'), "0\n7", 'one that waited is told when a group goes on');
$reader->quit;

# --- a restart --------------------------------------------------------------

sql(q{
	SELECT count(xadd('poison', fields('n', n), n || '-0')) FROM generate_series(1, 10) n;
	SELECT xgroup_create('poison', 'g'),
		xgroup_declare('poison', 'g', '{"backoff": ["0 s", "0 s", "1 hour"]}')});
sql(q{BEGIN; SELECT count(*) FROM xreadgroup('poison', 'g', 'c', count => 1); ROLLBACK}) for 1 .. 3;
is(sql(q{SELECT id, deliveries FROM xreadgroup('poison', 'g', 'c', count => 1)}), '2-0|0', 'the next entry overtakes');
# What is parked is due never: no time for the clock to go by.
sql(q{
	SELECT xadd('parked', fields('n', n), n || '-0') FROM generate_series(1, 2) n;
	SELECT xgroup_create('parked', 'g'), xgroup_declare('parked', 'g', '{"max_deliveries": 1}')});
sql(q{BEGIN; SELECT count(*) FROM xreadgroup('parked', 'g', 'c'); ROLLBACK});
is(sql(q{SELECT id FROM xreadgroup('parked', 'g', 'c')}), '2-0', 'an entry is parked');
sql(q{SELECT xadd('poison', '{"n":11}')});	# which waits for the disk, as a read does not
for my $how ('immediate', 'fast')
{
	$node->stop($how);
	$node->start;
	is(sql(q{SELECT id, consumer, deliveries, due > now() FROM stream.pending WHERE stream = 'poison' ORDER BY id}),
		"1-0||3|t\n2-0|c|1|", "$how restart: the failures are known, and it waits");
	is(sql(q{SELECT id, idle < '1 hour' FROM stream.pending WHERE stream = 'parked' ORDER BY id}), "1-0|\n2-0|t", 'and the time');
	sql('CALL fold()');
}
is(sql(q{SELECT backoff FROM stream.groups WHERE stream = 'poison'}), '{00:00:00,00:00:00,01:00:00}', 'and so are the pauses');

done_testing();
