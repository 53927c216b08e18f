# The restore steps of docs/backup.md: stream.preserve keeps what a backup was restored for.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StandbyTest;
use StreamTest;
use Test::More;

my ($setting, $rescue) = slurp_file("$ENV{STREAM_TREE}/docs/backup.md") =~
  /^\#\#\ Recovering\ old\ entries\n .*? `(.*?)` .*? `(SELECT.*?)`/msx;

my $origin = primary_node('origin', conf => "stream.max_workers = 0\n");
my $dump = $origin->basedir . '/dump';

# Everything is overdue by the time of the backup, and without workers nothing is enforced yet.
ask($origin, q{
	SELECT xadd(s, fields('n', n), n || '-0')
	FROM unnest('{audit,aged,capped}'::text[]) s, generate_series(1, 1000) n;
	SELECT xdeclare('audit', '{"maxage": "1 hour"}'), xdeclare('aged', '{"maxage": "1 hour"}');
	SELECT xdeclare('capped', '{"maxlen": 10}');
	SELECT xadd(s, '{"a": 1}'), xexpire(s, '100 ms') FROM unnest('{chat,session}'::text[]) s;
	SELECT xgroup_create('mail', 'g', mkstream => true), xgroup_createconsumer('mail', 'g', 'idle');
	SELECT xgroup_declare('mail', 'g', '{"consumer_ttl": "1 s"}');
	SELECT xadd('mail', '{"a": 1}', delay => '1 s')});
wait_for {
	ask($origin, q{SELECT NOT xexists('session') AND min(due) < now() FROM delayed}) eq 't'
} 'the deadlines';
$origin->backup('b');
system_or_bail('pg_dump', '--format=custom', "--file=$dump", $origin->connstr('postgres'));
$origin->stop;

my $contents = q{
	SELECT string_agg(stream || '=' || length, ' ' ORDER BY stream),
		(SELECT count(*) FROM delayed), (SELECT count(*) FROM consumers)
	FROM streams};
my $backed_up = 'aged=1000 audit=1000 capped=1000 chat=1 mail=0 session=1|1|1';

my $node = PostgreSQL::Test::Cluster->new('restored');
$node->init_from_backup($origin, 'b');
$node->append_conf('postgresql.conf', "stream.max_workers = 3\n$setting");
$node->set_standby_mode;
$node->start;
is(ask($node, $contents), $backed_up, 'expired streams are readable during recovery');
promote($node);

ask($node, 'CREATE DATABASE dumped');
system_or_bail('pg_restore', '--exit-on-error', '--dbname', $node->connstr('dumped'), $dump);

for my $db ('postgres', 'dumped')
{
	my $due = q{SELECT due FROM tasks WHERE task = 'delayed' AND database = current_database()};
	my %runs;

	# In a restored dump, retention begins with the first write.
	ask($node, q{SELECT xdeclare('written'); SELECT xdrop('written')}, $db);
	wait_for { $runs{ ask($node, $due, $db) } = 1; grep({ $_ } keys %runs) > 1 } 'the workers';
	is(ask($node, $contents, $db), $backed_up, "$db: background work changes nothing");
	is(ask($node, q{SELECT length(xdump('chat')) > 0}, $db), 't', "$db: they can be copied out");
	ask($node, 'CALL upkeep()', $db);
	is(ask($node, $contents, $db), $backed_up, "$db: nor does upkeep");
	is( ask($node, q{
			SELECT count(xadd(s, '{"a": 1}')) FROM unnest('{aged,capped,session}'::text[]) s;
			SELECT xlen('aged'), xlen('capped'), xlen('session'), xttl('session')}, $db),
		"3\n1001|1001|2|00:00:00", "$db: an append neither trims nor replaces a stream");
	is(ask($node, q{SELECT xtrim('capped', 1000)}, $db), 1, "$db: an explicit trim works");
	ask($node, $rescue, $db);
}
like(slurp_file($node->logfile), qr/WARNING:.*are suspended/, 'the log has a reminder');

$node->append_conf('postgresql.conf', 'stream.preserve = off');
$node->reload;
for my $db ('postgres', 'dumped')
{
	my $rest = 'aged=1 audit=1000 capped=1000 chat=1 mail=1|0|0';

	ok((wait_for { ask($node, $contents, $db) eq $rest } 'the end of the suspension'),
		"$db: a reload resumes everything, and the rescued streams stay");
	is(ask($node, q{CALL upkeep(); SELECT xlen('capped')}, $db), 10, "$db: upkeep works again");
}

done_testing();
