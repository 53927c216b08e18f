# Reads and commits below a library that behaves like Citus.  test/citus has the real one.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;

my $library = compile_library('like_citus');
my $node = stream_node('main',
	conf => "shared_preload_libraries = '$library,stream'\nsearch_path = 'public, stream'\n");

sub sql { return $node->safe_psql('postgres', "SET client_min_messages = warning; $_[0]"); }
sub notices { return join "\n", ($node->psql('postgres', $_[0]))[2] =~ /NOTICE:  (.*)/g; }

# Runs a script that waits for a job, and commits the job and its row meanwhile.
sub wake
{
	my ($script) = @_;
	my $worker = background($node, $script);

	wait_for { sql(q{SELECT count(*) FROM activity WHERE state = 'waiting'}) } 'the read';
	sql(q{BEGIN; INSERT INTO shard VALUES (1); SELECT xadd('sales', '{"n": 1}'); COMMIT});
	return $worker->();
}

sql(q{
	CREATE TABLE distributed(n int);
	CREATE TABLE shard(n int);
	CREATE TABLE log(id streamid);
	CREATE FUNCTION take() RETURNS streamid LANGUAGE sql
		AS $$ SELECT id FROM xconsume('sales', 'billing', 'w', 1, block => '1 hour') $$;
	SELECT xqueue('sales', 'billing')});

my $read = q{SELECT id FROM xconsume('sales', 'billing', 'w', block => '1 hour', count => 100)};
my %subqueries = (
	'a read' => $read,
	'a read in a function' => 'SELECT FROM take() id WHERE id IS NOT NULL',
	'a read in a write' => "INSERT INTO log $read RETURNING id");

for my $name (sort keys %subqueries)
{
	my $statement = "SET like_citus.subquery = \$\$$subqueries{$name}\$\$;
		SET like_citus.shard_query = 'TABLE shard'; TABLE distributed";

	sql('TRUNCATE shard');
	is((wake($statement))[1] =~ /(\d+ jobs, \d+ rows)/ && $1,
		'0 jobs, 0 rows', "$name leaves a job whose row the statement cannot see");
	next if !sql('SELECT waiting FROM queues');
	like(notices($statement), qr/^1 jobs, 1 rows/, 'the next statement gets both');
}

# COPY has the same kind of receiver, but its rows do not reach the calling statement.
my $file = $node->basedir . '/jobs';
sql(qq{
	CREATE FUNCTION export() RETURNS bigint LANGUAGE plpgsql AS \$\$
	DECLARE
		n bigint;
	BEGIN
		COPY ($read) TO '$file';
		GET DIAGNOSTICS n = ROW_COUNT;
		RETURN n;
	END \$\$});
is((wake('SELECT export()'))[0], 1, 'COPY in a function still gets the job that wakes it');

# The server may log hint bits for a session's first statements, and then always flushes.
my $deliver = q{SELECT FROM xreadgroup('sales', 'billing', 'w', count => 1);} x 2;
sql(q{SELECT xadd('sales', fields('n', n)) FROM generate_series(1, 4) n});
is(notices($deliver), join("\n", ('synchronous_commit is on') x 2),
	'with Citus, the commit of a pure read stays synchronous');
$node->append_conf('postgresql.conf', 'like_citus.anonymous = on');
$node->restart;
like(notices($deliver), qr/is off\z/, 'with another library, it does not');

done_testing();
