# Compares streams with the table of LargeTest, in sessions that keep their snapshots.
package OldSnapshots;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use LargeTest;
use NodeTest;
use Test::More;

our @EXPORT = qw(snapshot_node as_app snapshot tried sees);

# commits() appends each entry in a transaction of its own.  wrong() names the reads that disagree
# with the table.
sub snapshot_node
{
	my ($memory) = @_;
	my $node = primary_node('main', conf => "stream.memory = '$memory'\n"
		  . "max_prepared_transactions = 4\nmax_connections = 30\njit = off\n");

	large_schema($node);
	ask($node, q{
		GRANT SET ON PARAMETER stream.test_point TO app;
		CREATE PROCEDURE commits(key text, entries int) LANGUAGE plpgsql AS $$ BEGIN
			FOR n IN 1..entries LOOP
				INSERT INTO kept VALUES (key, xadd(key, fields('v', n)), n, 0);
				COMMIT;
			END LOOP;
		END $$;
		CREATE FUNCTION add_at(key text, VARIADIC ms int[]) RETURNS void LANGUAGE sql AS $$
			INSERT INTO kept SELECT $1, xadd($1, fields('v', n), n || '-0'), n, 0 FROM unnest(ms) n
		$$;
		CREATE FUNCTION wrong(key text) RETURNS text LANGUAGE sql AS $$
			WITH k AS (SELECT id FROM kept WHERE key = $1),
				latest AS (SELECT id FROM k ORDER BY id DESC LIMIT 5)
			SELECT string_agg(read, ', ') FROM (VALUES
				('xrange', differences($1) = 0),
				('xrevrange',
					array(SELECT id FROM xrevrange($1, count => 5)) = array(TABLE latest)),
				('xcount', NOT EXISTS (SELECT FROM latest l
					WHERE xcount($1, l.id)
						IS DISTINCT FROM (SELECT count(*) FROM k WHERE id >= l.id))),
				('xread', (SELECT count(*) = (SELECT count(*) FROM k WHERE id <= max(r.id))
					FROM xread($1, '0') r))) reads(read, agrees)
			WHERE agrees IS NOT TRUE
		$$});
	return $node;
}

sub as_app
{
	my ($node, $sql) = @_;

	return ask($node, "SET ROLE app; $sql");
}

# A session with a snapshot of now.  Its reads fail if they take 200 steps in the ring buffer.
sub snapshot
{
	my ($node) = @_;

	return session($node, q{
		SET ROLE app; SET stream.test_point = 'error:ring-long-walk';
		BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1; SAVEPOINT s});
}

# The answer to statements that are then rolled back.
sub tried
{
	my ($session, $sql) = @_;

	return answer($session, "$sql; ROLLBACK TO s");
}

sub sees
{
	my ($session, $key, $length, $what) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	return is(tried($session, "SELECT xlen('$key'), wrong('$key')"), "$length|", $what);
}

1;
