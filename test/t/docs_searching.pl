# The index of the guide to searching finds what a plain scan finds, and shrinks with the stream.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main');
my $dbname = 'postgres';
my ($rebuild) = recipe('Rebuilding the index', 'sql');
my $START = q{SELECT stream.xhandle('events', 'indexer', 'index_events')};

sub sql { return $node->safe_psql($dbname, $_[0], extra_params => [qw(-U app)]); }

sub searches_agree
{
	my ($what) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	return is(sql(q{
		SELECT bool_and(entries = ARRAY(SELECT (id, fields)::text FROM events_of(customer)))
		FROM (SELECT fields->>'customer' AS customer,
				array_agg((id, fields)::text ORDER BY id) AS entries
			FROM stream.xrange('events') GROUP BY 1) scan WHERE customer IS NOT NULL}), 't', $what);
}

# Waits until less than a block is left for a search to scan.
sub indexed
{
	my ($what) = @_;

	wait_for {
		sql(q{SELECT count(*) FROM stream.xrange('events')
			WHERE id > (SELECT coalesce(max(last_id), '0-0') FROM event_block)}) < 100
	} "the index: $what";
	return searches_agree($what);
}

sub blocks { return sql('SELECT count(*) FROM event_block'); }

ask($node, 'CREATE ROLE app LOGIN; GRANT CREATE ON SCHEMA public TO app;
	GRANT EXECUTE ON PROCEDURE stream.erase, stream.compact TO app;'
	  . (recipe('Granting privileges', 'pgsql'))[0]);

# A customer has a few entries in neighbouring blocks.  Some entries have none.
sql(q{CREATE SEQUENCE event_number;
	CREATE FUNCTION add(entries int) RETURNS bigint LANGUAGE sql AS $$
		SELECT count(stream.xadd_json('events', jsonb_build_object('n', n,
			'customer', 'c' || nullif(n % 11, 0) + n / 500 * 7)))
		FROM (SELECT nextval('event_number') AS n FROM generate_series(1, entries)) numbers $$;
	SELECT add(21050)});
sql($_) for recipe('An index on a field', 'sql');
indexed('it catches up without a new entry');
is(blocks(), 210, 'a block has 100 entries');

sql(q{SELECT stream.xtrim('events', 1030); SELECT add(1)});
wait_for { blocks() == 10 } 'the deletion of blocks';
searches_agree('a trim into a block');

# With unordered delivery, the handler gets the later jobs while the earlier ones are uncommitted.
for my $in_order (qw(true false))
{
	sql(qq{SELECT stream.xgroup_declare('events', 'indexer', '{"in_order": $in_order}')});

	my @producers = map { session($node, 'SET ROLE app; BEGIN; SELECT add(130)') } 1 .. 3;

	sql('SELECT add(250)');
	wait_for { sql('SELECT lag + in_flight FROM stream.groups') == 0 } 'the later jobs'
	  if $in_order eq 'false';
	for my $end (qw(COMMIT ROLLBACK COMMIT))
	{
		my $producer = pop @producers;

		$producer->query_safe("SELECT add(70); $end");
		$producer->quit;
		searches_agree("in_order $in_order: $end before " . @producers . ' earlier producers');
	}
	indexed("in_order $in_order: all have ended");
}

sql(q{SELECT stream.xhandle('events', 'indexer', NULL); SELECT add(450)});
searches_agree('a stopped handler');
sql($START);
indexed('it runs again');

sql(q{SELECT stream.xdeclare('events', '{"maxlen": 1000}'); SELECT add(300)});
wait_for { sql('SELECT add(1)') && blocks() <= 12 } 'the index to shrink';
sql(q{SELECT stream.xdeclare('events', '{"maxlen": null}')});
indexed('retention');

sql('SELECT add(350)');
$node->stop('immediate');
$node->start;
sql('SELECT add(120)');
indexed('a restart');

my $dump = PostgreSQL::Test::Utils::tempdir() . '/dump';

system_or_bail('pg_dump', '-Fc', '-f', $dump, $node->connstr($dbname));
$dbname = 'restored';
ask($node, "CREATE DATABASE $dbname");
system_or_bail('pg_restore', '-d', $node->connstr($dbname), $dump);
sql('SELECT add(250)');
searches_agree('a restored dump, whose handler is off');
sql($START);
indexed('its handler runs');

my $customer = sql(q{SELECT min(fields->>'customer') FROM stream.xrange('events')});
my $hashes = "SELECT count(*) FROM event_block WHERE hashtext('$customer') = ANY (customer_hashes)";

sql("SET client_min_messages = warning; CALL stream.erase('events', '{customer}', '$customer')");
cmp_ok(sql($hashes), '>', 0, 'erase leaves the hash');
sql($rebuild);
indexed('a rebuild after erase');
is(sql($hashes), 0, 'which removes the hash');

sql(q{SELECT stream.xdrop('events');
	SELECT stream.xadd('events', stream.fields('customer', n % 150), (n || '-0')::stream.streamid)
	FROM generate_series(1, 350) n});
sql($rebuild);
indexed('a rebuild after xdrop, with lower ids');

done_testing();
