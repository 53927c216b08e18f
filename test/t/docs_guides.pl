# Runs the SQL examples of each guide, from top to bottom, in a database of its own.
use strict;
use warnings FATAL => 'all';

use File::Basename qw(basename);
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('guides');

# Other files run these pages: docs_troubleshooting.pl sets up the problems that its page diagnoses,
# and docs_reference.pl compares the reference with the database.
my %OWN_TEST = map { $_ => 1 } qw(troubleshooting functions);

for my $path (glob qq{"$ENV{STREAM_TREE}"/docs/{,reference/}*.md})
{
	my $name = basename($path, '.md');

	next if $OWN_TEST{$name} || slurp_file($path) !~ /^```sql$/m;
	$node->safe_psql('postgres', qq{CREATE DATABASE "$name"});
	$node->safe_psql($name, 'CREATE EXTENSION stream');
	ok(check_page($node, $path =~ s{^\Q$ENV{STREAM_TREE}\E/}{}r, $name), "$name has examples");
}

# Effects that the pages describe but do not show.
$node->safe_psql('retention', q{
	SELECT stream.xadd('orders', '{"a": 1}'), stream.xadd('orders', '{"a": 2}', delay => '1 day'),
		stream.xadd('orders-dead', '{"a": 3}')});
$node->safe_psql('retention', (recipe('Purging a queue', 'sql'))[0]);
is($node->safe_psql('retention', q{
		SELECT stream.xlen('orders'), stream.xlen('orders-dead'), count(*) FROM stream.delayed}),
	'0|0|0', 'a purge leaves no entries');

# A delayed entry is changed by two transactions at once.
my ($change) = (recipe('Delayed entries', 'sql'))[0] =~ /^(BEGIN;.*)/ms;
my $other = $node->background_psql('producing');
$other->query_safe($change =~ s/"amount": 6/"paid": true/r =~ s/^COMMIT;//mr);
my $changing = background($node, $change =~ s/"amount": 6/"amount": 7/r, dbname => 'producing');
wait_for { $node->safe_psql('postgres', 'SELECT count(*) FROM pg_locks WHERE NOT granted') }
'a wait';
$other->query_safe('COMMIT');
$other->quit;
is(($changing->())[1], '', 'a change of a delayed entry waits for another');
is($node->safe_psql('producing', q{
		SELECT fields->>'paid', fields->>'amount' FROM stream.delayed WHERE stream = 'orders'}),
	'true|7', 'and keeps it');

# The first change of each row fails once.
$node->safe_psql('handlers', q{
	CREATE SEQUENCE calls;
	ALTER TABLE price_copy ADD CHECK (cents > 1 OR nextval('calls') > 2);
	BEGIN;
	INSERT INTO price VALUES (1, 1), (2, 1);
	UPDATE price SET cents = 2 WHERE id = 1;
	DELETE FROM price WHERE id = 2;
	COMMIT;
	SELECT stream.xadd('signups', '{"email": "bob@example.org"}')});
wait_for {
	!$node->safe_psql('handlers', 'SELECT sum(waiting + active + retrying) FROM stream.queues')
} 'the handlers';
is($node->safe_psql('handlers', 'TABLE price_copy'), '1|2', 'a copy is exact in spite of retries');
is($node->safe_psql('handlers', 'SELECT count(*) FROM welcome'),
	2, 'the function of an owner without LOGIN runs');

done_testing();
