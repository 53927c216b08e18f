# Scripts drop, rename and redefine indexes.  Ours are found by their definitions, and work goes on
# without those that enforce nothing.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use RedisPort;
use StreamTest;
use Test::More;

my ($node, $port) = port_node('main', conf => "search_path = 'public, stream'\nautovacuum = off");
my $sql = session($node, 'SET client_min_messages = error');
my $redis = RedisPort->login($port);

# The SQLSTATE of statements, and the command in their hint.
sub refusal
{
	my $error = ($node->psql('postgres', "\\set VERBOSITY verbose\n$_[0]"))[2];

	return ($error =~ /ERROR: +(\w{5})/, $error =~ /HINT: +Run (.*)\./);
}

# Do PL/pgSQL statements or their commit scan this index?  No statistics are reported meanwhile.
sub scans
{
	my ($index, $statements) = @_;

	return ask($node, qq{
		DO \$\$ BEGIN
			$statements;
			COMMIT;
			PERFORM set_config('test.scans',
				pg_stat_get_xact_numscans('$index'::regclass)::text, false);
		END \$\$;
		SHOW test.scans});
}

# --- delayed entries ---

my %replacements = (
	descending => 'CREATE INDEX delay_due ON delay (due DESC, id DESC)',
	swapped => 'CREATE INDEX delay_due ON delay (id, due)',
	partial => 'CREATE INDEX delay_due ON delay (due, id) WHERE dedup_key IS NOT NULL',
	brin => 'CREATE INDEX delay_due ON delay USING brin (due)',
	elsewhere => 'CREATE INDEX delay_due ON privilege (stream_id)',
	renamed => 'CREATE INDEX by_time ON delay (due, id)',
	dropped => 'SELECT');

# The last entry is due later than the others, so the worker must find out when.
for my $change (sort keys %replacements)
{
	$sql->query_safe(qq{
		DROP INDEX IF EXISTS delay_due, by_time;
		$replacements{$change};
		SELECT xschedule('$change', fields('n', n), clock_timestamp() + wait)
		FROM (VALUES (0, interval '1 day'), (3, '150 ms'), (2, '50 ms'), (1, '20 ms')) v(n, wait)});
	wait_for { $sql->query_safe("SELECT xlen('$change')") == 3 } "the entries: $change";
	is($sql->query_safe("SELECT count(*) FROM delayed WHERE stream = '$change'"),
		1, "$change: the due entries arrive, and no other");
}

$sql->query_safe(q{
	SELECT count(xschedule('many', fields('n', n), now() + '1 s' + wait))
	FROM generate_series(1, 3000) n, LATERAL (SELECT (3000 - n) / 2 * interval '1 us') w(wait)});
wait_for { $sql->query_safe(q{SELECT xlen('many')}) == 3000 } 'several batches';
is( $sql->query_safe(q{
		SELECT array_agg(n ORDER BY id) = array_agg(n ORDER BY (3000 - n) / 2, n)
		FROM (SELECT id, (fields->>'n')::int AS n FROM xrange('many')) e}),
	't', 'without an index, entries arrive in order of time, and then of scheduling');

$sql->query_safe(q{
	CREATE INDEX by_time ON delay (due, id);
	ALTER INDEX delay_stream RENAME TO mine});
ok(scans('mine', q{PERFORM xdrop('brin')}), 'a renamed index is used');
is( $sql->query_safe(q{
		DROP INDEX mine;
		SELECT count(*) AS before FROM delay \gset
		SELECT xdrop('dropped');
		SELECT :before - count(*) FROM delay}),
	"t\n1", 'dropping a stream deletes its delayed entries without one');

# --- keys of delayed entries ---

my $keyed = q{xschedule('mail', '{"n": 1}', now() + '1 day', dedup_key => 'k')};

$sql->query_safe('ALTER INDEX delay_dedup RENAME TO by_key');
is(ask($node, "SELECT count(DISTINCT $keyed) FROM generate_series(1, 2)"), 1,
	'keys work with a renamed index');
for my $definition (
	'INDEX by_key ON delay (dedup_key, stream_id) WHERE dedup_key IS NOT NULL',
	'UNIQUE INDEX by_key ON delay (dedup_key, stream_id) WHERE dedup_key IS NULL',
	'UNIQUE INDEX by_key ON delay (stream_id, dedup_key) WHERE dedup_key IS NOT NULL')
{
	$sql->query_safe("DROP INDEX by_key; CREATE $definition");
	is((refusal("SELECT $keyed"))[0], '55000', "but not with $definition");
}
$sql->query_safe((refusal("SELECT $keyed"))[1]);
is(ask($node, "SELECT $keyed = id FROM delayed WHERE stream = 'mail'"),
	't', 'the hint repairs that');

# --- grants ---

$sql->query_safe('ALTER INDEX privilege_stream RENAME TO by_stream');
ok(scans('by_stream', q{PERFORM xgrant('many', 'SELECT', 'app')}),
	'the index of grants can be renamed');
$sql->query_safe(q{
	DROP INDEX by_stream;
	CREATE INDEX privilege_stream ON privilege (grantee);
	SELECT xrevoke('many', 'SELECT', 'app')});
is(ask($node, 'SELECT count(*) FROM privilege'), 0, 'or redefined');

# --- keys of Redis clients ---

$sql->query_safe(q{
	ALTER INDEX redis_keys_pkey RENAME TO pk_redis_keys;
	DROP INDEX redis_keys_score, redis_keys_expiry;
	CREATE INDEX redis_keys_score ON redis_keys (owner, key, score DESC, tag)});
is($redis->call(qw(ZADD due 2 b 3 c 1 a 2 aa)), ":4\r\n", 'a renamed primary key is found');
$redis->call(qw(ZADD other 0 x));
is(join(' ', $redis->call(qw(ZRANGEBYSCORE due 0 2)) =~ /^([a-z]+)\r/mg),
	'a aa b', 'members are sorted without their index');
$redis->call(qw(PEXPIRE due 1));
ok((wait_for { $sql->query_safe(q{SELECT count(DISTINCT key) FROM redis_keys}) == 1 } 'the sweep'),
	'and expired keys are deleted');

$sql->query_safe('ALTER TABLE redis_keys DROP CONSTRAINT pk_redis_keys');
like($redis->call(qw(SET k v)), qr/^-.*redis_keys_pkey" is missing/, 'a primary key is needed');

# --- other primary keys ---

my $use_all = q{
	SELECT xadd('keyed', '{"n": 1}'), xadd('gone', '{"n": 1}');
	CALL fold();
	SELECT xrename('gone', 'going'), xdrop('going'), xcheck();
	CALL fold();
	BEGIN; SELECT xadd('keyed', '{"n": 2}'); PREPARE TRANSACTION 'p'; COMMIT PREPARED 'p'};

$sql->quit;
for my $table (qw(catalog prepared shelf state))
{
	ask($node, "ALTER TABLE $table DROP CONSTRAINT ${table}_pkey CASCADE");
	$node->restart;
	my ($state, $repair) = refusal($use_all);

	is($state, '55000', "stream.$table needs its primary key");
	ask($node, $repair);
	ask($node, "ROLLBACK PREPARED 'p'") if ask($node, 'SELECT count(*) FROM pg_prepared_xacts');
	is_deeply([ refusal($use_all) ], [], 'and the hint repairs that');
}

done_testing();
