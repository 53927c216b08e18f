# A function's reads use the snapshot of its caller.  A long caller moves to a newer one before the
# streams forget its own, unless a table that it has read has changed.
use strict;
use warnings FATAL => 'all';

use LongCaller qw(long_caller_setup long_caller);
use StreamTest;
use Test::More;

my $node = stream_node('main');
my $touch = 'UPDATE tenant SET name = name';
my $paid = q{CASE name WHEN 'bob' THEN (SELECT count(*) FROM payment) END};

long_caller_setup($node);
$node->safe_psql('postgres', 'CREATE TABLE payment(n int)');

is( long_caller($node, "SELECT drain(name), $paid FROM tenant", 'INSERT INTO payment VALUES (2)'),
	"1|\n2|1", 'the statement gets the new job, and sees the row that committed with it');
like(long_caller($node, 'SELECT drain(name) FROM tenant', $touch),
	qr/ERROR:  72000/, 'it does not move past a change to its table');

# The remedies in the manual.
for my $statement (
	'SELECT FROM tenant, drain_quietly(name)',
	'DO $$ DECLARE t text; BEGIN FOR t IN TABLE tenant LOOP PERFORM drain(t); END LOOP; END $$')
{
	like(long_caller($node, "$statement; SELECT sum(acked) FROM stream.groups", $touch),
		qr/\A\s*3\z/, "that change does not stop $statement");
}

done_testing();
