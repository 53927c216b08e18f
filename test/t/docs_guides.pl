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

# The queries of the upgrade steps find one object of each kind, and none of the extension's own.
my $affected = join '',
  map { manual_text($_) =~ /^```pgsql\n([^`]* AS finding, .*?)^```$/msg }
  qw(CHANGELOG.md UPGRADING.md);

$node->safe_psql('postgres', 'CREATE DATABASE upgrading');
$node->safe_psql('upgrading', 'CREATE EXTENSION stream');
is($node->safe_psql('upgrading', $affected), '', 'no upgrade step concerns a new database');
$node->safe_psql('upgrading', q{
	SET client_min_messages = error;
	CREATE TABLE t(j jsonb, f stream.streamfields);
	CREATE INDEX as_json ON t((f::jsonb->>'a'));
	CREATE INDEX i ON t((j::stream.streamfields->>'a'));
	CREATE TRIGGER c AFTER INSERT ON t FOR EACH ROW EXECUTE FUNCTION stream.xcapture('t');
	CREATE PROCEDURE publish_with_history() LANGUAGE plpgsql AS $$
		BEGIN PERFORM stream.xcreate('s'); END $$;
	CREATE PROCEDURE bill() LANGUAGE plpgsql AS $$
		BEGIN PERFORM FROM stream.xconsume('s', 'g', 'c'), t FOR UPDATE OF t SKIP LOCKED; END $$;
	SELECT stream.xgroup_declare('s', 'g', '{"order_key": "k"}'), stream.xadd('s', '{"zip": "1"}');
	SELECT count(*) FROM stream.xreadgroup('s', 'g', 'c');
	SELECT stream.xadd('typed', '{"n": 1}');
	IMPORT FOREIGN SCHEMA streams LIMIT TO (s, typed) FROM SERVER stream INTO public;
	SELECT stream.xdeclare('s-dead', '{"publish": true}'), stream.xqueue('healthy', 'g');
	SET stream.repair = on;
	INSERT INTO stream.redis_keys SELECT owner::stream.role, 0, NULL, NULL, 's', 'lock', '', '', ''
	FROM unnest(ARRAY[current_user::text, 'pg_monitor']) owner;
	REVOKE EXECUTE ON ALL FUNCTIONS IN SCHEMA stream FROM PUBLIC});
is($node->safe_psql('upgrading', $affected) . "\n", <<'END', 'the queries name what is affected');
reaches no publication|s-dead
is a key of several roles|lock
may skip locked rows|bill()
has a guessed type|s.zip
may cast JSON to fields|public.i
has order_key|s, g
is a former dead-letter queue|s-dead
has revoked EXECUTE|upgrading
calls a removed function|publish_with_history()
may cast fields to JSON|as_json
may consume without count|bill()
may have the old cast|publish_with_history()
has jobs without the order_key|s, g
is captured|t
has revoked EXECUTE|upgrading
END

done_testing();
