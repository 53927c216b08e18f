# Order by key, with many workers, failures and restarts: of each key at most one entry is out,
# and the entries of a key are done in order.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main');
random_seed();
$node->safe_psql('postgres', 'ALTER DATABASE postgres SET search_path = public, stream');
$node->safe_psql('postgres', q{
	CREATE TABLE done (n bigserial, id streamid, k text);
	CREATE TABLE broken (what text);
	CREATE TABLE jobs (id streamid, k text);
	CREATE INDEX ON jobs (k); CREATE INDEX ON done (id);
	-- works until nothing is left; now and then a transaction fails
	CREATE PROCEDURE work(me text) LANGUAGE plpgsql AS $$
	DECLARE
		o record;
		vain int := 0;
	BEGIN
		WHILE vain < 3 LOOP
			vain := vain + 1;
			BEGIN
				FOR o IN SELECT id, fields->>'k' AS k FROM xreadgroup('jobs', 'g', me, count => 1 + (random() * 8)::int, block => '300 ms') LOOP
					vain := 0;
					-- what lies before it was done, and has been committed
					IF EXISTS (SELECT FROM jobs j WHERE j.k = o.k AND j.id < o.id AND NOT EXISTS (SELECT FROM done d WHERE d.id = j.id)) THEN
						INSERT INTO broken VALUES (format('two of %s are out', o.k));
					END IF;
					INSERT INTO done(id, k) VALUES (o.id, o.k);
					IF random() < 0.1 THEN
						PERFORM xnack('jobs', 'g', 'FAIL', o.id);
						DELETE FROM done WHERE id = o.id;
					ELSE
						PERFORM xack('jobs', 'g', o.id);
					END IF;
				END LOOP;
				IF random() < 0.2 THEN RAISE division_by_zero; END IF;
			EXCEPTION WHEN division_by_zero THEN
			END;
			COMMIT;
		END LOOP;
	END $$});

sub sql { return $node->safe_psql('postgres', @_) }

my $left = q{SELECT lag + pending + in_flight + failing FROM stream.groups WHERE grp = 'g'};
for my $round (1 .. 3)
{
	my $keys = (3, 40, 1000)[ $round - 1 ];

	sql(q{SELECT xdrop('jobs'); TRUNCATE done, jobs});
	sql(qq{
		SELECT xdeclare('jobs'),
			xgroup_create('jobs', 'g', in_order => @{[ $round == 2 ? 'false' : 'true' ]}),
			xgroup_declare('jobs', 'g', '{"order_key": "k", "backoff": ["5 ms"]}');
		SELECT count(xadd('jobs', fields('n', n, 'k', 'key ' || (random() * $keys)::int))) FROM generate_series(1, 1500) n;
		INSERT INTO jobs SELECT id, fields->>'k' FROM xrange('jobs'); ANALYZE jobs});
	my @workers = map { background($node, "CALL work('$_')", go_on => 1) } 1 .. 4;
	if ($round > 1)
	{
		wait_for { sql('SELECT count(*) FROM done') > 200 } 'some work';
		$node->stop($round == 2 ? 'immediate' : 'fast');
		$_->() for @workers;
		$node->start;
		@workers = map { background($node, "CALL work('$_')", go_on => 1) } 1 .. 4;
	}
	$_->() for @workers;
	sql(q{CALL work('last')}) until sql($left) eq '0';
	is(sql('SELECT count(*), count(DISTINCT id) FROM done'), '1500|1500', "$keys keys: all are done, once");
	is(sql('SELECT * FROM broken'), '', 'never two of a key at the same time');
	is(sql(q{SELECT count(*) FROM (SELECT id < lag(id) OVER (PARTITION BY k ORDER BY n) AS wrong FROM done) d WHERE wrong}), 0, 'in order');
}
is(sql('SELECT count(*) FROM xcheck()'), 0, 'and the streams are sound');
done_testing();
