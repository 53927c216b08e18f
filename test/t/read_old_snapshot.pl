# A snapshot held while more transactions add entries than the engine remembers:
# it slows nobody, its scans stay right, and a new snapshot sees all.  Other
# reads are refused (72000), unless the stream is quiet.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "synchronous_commit = off\nstream.memory = '256MB'\n");
$node->safe_psql('postgres', q{
	CREATE TABLE made(n int);
	CREATE TABLE report(n int);
	CREATE PROCEDURE work(first int, last int) LANGUAGE plpgsql AS $$
	BEGIN
		FOR n IN first..last LOOP
			PERFORM stream.xadd('busy', stream.fields('n', n));
			INSERT INTO made VALUES (n);
			COMMIT;
		END LOOP;
	END $$;
	SELECT stream.xadd('quiet', '{"n":1}');
	CALL work(1, 100);
});

my $late = $node->background_psql('postgres');
$node->safe_psql('postgres', q{SELECT stream.xadd('holed', '{"n":1}', '1-0')});
$late->query_safe(q{BEGIN; SELECT stream.xadd('holed', '{"n":2}', '2-0')});
$node->safe_psql('postgres', q{SELECT stream.xadd('holed', '{"n":3}', '3-0')});

my $old = $node->background_psql('postgres', on_error_stop => 0);
$old->query_safe('BEGIN ISOLATION LEVEL REPEATABLE READ');
my $held = sub { $old->query_safe(q{SELECT stream.xlen('busy'), (SELECT count(*) FROM made)}) };
is($held->(), '100|100', 'the snapshot sees what was there');
$late->query_safe('COMMIT');
$late->quit;

# Two serializable scans begin now, and miss an append of which the engine will have lost the record.
my ($reporter, $onlooker) = map { $node->background_psql('postgres', on_error_stop => 0) } 1, 2;
$_->query_safe(q{BEGIN ISOLATION LEVEL SERIALIZABLE;
	DECLARE scan CURSOR FOR SELECT id FROM stream.xrange('busy'); MOVE 1 IN scan})
  for $reporter, $onlooker;
$node->safe_psql('postgres', q{BEGIN ISOLATION LEVEL SERIALIZABLE; TABLE report;
	SELECT stream.xadd('busy', stream.fields('n', 101)); INSERT INTO made VALUES (101); COMMIT});

$node->safe_psql('postgres', 'CALL work(102, 20000)');
is($held->(), '100|100', 'and still does, twenty thousand transactions later');
is($old->query_safe(q{SELECT count(fields) FROM stream.xrange('busy')}), 100, 'entry by entry');
is($old->query_safe(q{SELECT count(*) FROM stream.xread('busy', '0')}), 100, 'by cursor');

$node->safe_psql('postgres', 'CALL work(20001, 90000)');
my $new = q{SELECT stream.xlen('busy'), stream.xcount('busy'), (SELECT count(*) FROM made)};
is($node->safe_psql('postgres', $new), '90000|90000|90000', 'a new snapshot sees everything');
is($old->query_safe(q{SELECT count(fields) FROM stream.xrange('quiet')}), 1, 'a quiet stream is readable by the old one');
is($held->(), '100|100', 'a busy one is rebuilt');
is($old->query_safe(q{SELECT count(*) FROM stream.xread('busy', '0')}), 100, 'also for a cursor');
is($old->query_safe(q{SELECT fields->>'n' FROM stream.xread('busy', '+')}), 100, 'at its end');

# A later cursor would skip an entry that was committed after the snapshot, below one that it sees.
is($old->query_safe(q{SELECT string_agg(id::text, ' ') FROM stream.xrange('holed')}), '1-0 3-0',
	'a scan passes an unseen entry');
is($old->query_safe(q{SELECT string_agg(id::text, ' ') FROM stream.xread('holed', '0')}), '1-0',
	'a cursor stops before it');
$old->query_safe('SAVEPOINT s');
$old->query('\set VERBOSITY sqlstate');
$old->query(q{SELECT stream.xtail('busy')});
like($old->{stderr}, qr/72000/, 'a read that shows the present is refused');
$old->{stderr} = '';
$old->query_safe('ROLLBACK');
is($old->query_safe($new), '90000|90000|90000', 'in the next transaction it is readable again');
$old->quit;

is(scalar(split /\n/, $onlooker->query_safe('FETCH ALL FROM scan; COMMIT')), 99,
	'a serializable scan outlasts that record');
$reporter->query('MOVE ALL IN scan; INSERT INTO report VALUES (1); COMMIT');
like($reporter->{stderr}, qr{read/write dependencies}, 'but its conflict is still found');
$_->quit for $reporter, $onlooker;

done_testing();
