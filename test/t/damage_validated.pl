# A read validates a plain segment row once for all sessions.  Later corruption of that row must
# still be reported, and rewrites and xcheck must not rely on the earlier validation.  Blocks are
# checked by every read: see blocks.pl.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = primary_node('main', conf => "stream.test_rows = plain\n");

ask($node, slurp_file("$ENV{STREAM_TREE}/test/data/checksum.sql"));
ask($node, <<'SQL');
CREATE ROLE app;
GRANT INSERT ON streams TO app;
GRANT EXECUTE ON PROCEDURE compact TO app;

-- Flips the mask's bits in the last value of a node.  Its last byte meets that value's back length,
-- which makes the node invalid, but which a forward read does not use.
CREATE FUNCTION flip(data bytea, mask bytea) RETURNS bytea LANGUAGE plpgsql AS $$
DECLARE
	start int := length(data) - 3 - length(mask);
BEGIN
	FOR i IN 0 .. length(mask) - 1 LOOP
		data := set_byte(data, start + i, get_byte(data, start + i) # get_byte(mask, i));
	END LOOP;
	RETURN data;
END $$;

SET ROLE app;
SELECT count(xadd('s', fields('n', n, 'v', repeat('x', 40)), (n || '-0')::streamid))
FROM generate_series(1, 300) n;
SQL
evict($node);

my $middle = 'id = (SELECT id FROM stream.shelf ORDER BY id OFFSET 1 LIMIT 1)';
my $READ = q{SELECT count(fields) FROM xrange('s')};

# Each call has a new session, which has cached no rows.
sub outcome { return sqlstate($node, "SET ROLE app; $_[0]"); }

# Restores the row, lets a read validate it, and then changes it.
sub damage
{
	my ($assignment) = @_;

	ask($node, "SET stream.repair = on;
		UPDATE stream.shelf SET (bytes, crc) = (SELECT bytes, crc FROM intact) WHERE $middle");
	is(ask($node, "SET ROLE app; $READ"), 300, 'the intact row is read');
	ask($node, "SET stream.repair = on; UPDATE stream.shelf SET $assignment WHERE $middle");
	return;
}

ask($node, "CREATE TABLE intact AS SELECT * FROM stream.shelf WHERE $middle");

my %damage = (
	'a wrong byte' => q{bytes = flip(bytes, '\x0100')},
	'a wrong checksum' => 'crc = ~crc',
	'invalid bytes under a right checksum' =>
	  q{bytes = flip(bytes, '\x01'), crc = checksum(flip(bytes, '\x01'))});

for my $what (sort keys %damage)
{
	damage($damage{$what});
	is(outcome($_), 'XX001', "$what: $_")
	  for $READ, q{SELECT id FROM xrevrange('s')},
	  q{SELECT id FROM xrange('s') WHERE (fields->>'n')::int > 290};
}

# Adding the checksum's polynomial leaves the checksum as it was.
damage(q{bytes = flip(bytes, '\xF176EC0501')});
is(ask($node, "SELECT crc = checksum(bytes) FROM stream.shelf WHERE $middle"), 't', 'a collision');
is(outcome($READ), ask($node, 'SHOW debug_assertions') eq 'on' ? 'XX001' : '',
	'only a server with assertions validates the row again');
like(ask($node, 'SELECT * FROM xcheck()'), qr/^s\|stream\.shelf \(\d+,\d+\)\|.*malformed/,
	'xcheck does');
is(outcome(q{CALL compact('s')}), 'XX001', 'and so does a rewrite');
$node->restart;
is(outcome($READ), 'XX001', 'and the first read after a restart');

done_testing();
