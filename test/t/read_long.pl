# A long read goes on however much others commit meanwhile, in whatever database,
# and shows what its snapshot sees.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "synchronous_commit = off\n");
$node->safe_psql('postgres', q{
	SELECT count(stream.xadd('s', stream.fields('n', n, 'fill', repeat('x', 200)), (n || '-0')::stream.streamid))
	FROM generate_series(1, 20000) n});
$node->safe_psql('postgres', 'CREATE DATABASE other');
# A transaction that adds to a thousand streams counts as much as a thousand.
$node->safe_psql('other', q{
	CREATE EXTENSION stream;
	CREATE PROCEDURE fill() LANGUAGE plpgsql AS $$
	BEGIN
		FOR i IN 1..70 LOOP
			PERFORM stream.xadd('s' || n, '{"n":1}', maxlen => 1) FROM generate_series(1, 1000) n;
			COMMIT;
		END LOOP;
	END $$});

# A read that has begun; ->() reads on and tells how many entries there were, and
# which, or the error.  ->(n) only skips n entries.
sub reader
{
	my ($from, $first) = @_;
	my $session = $node->background_psql('postgres', on_error_stop => 0);

	$session->query_safe("BEGIN; DECLARE c NO SCROLL CURSOR FOR SELECT fields->>'n' FROM stream.$from");
	is($session->query_safe('FETCH 1 FROM c'), $first, "$from begins");
	return sub {
		my ($skip) = @_;

		return $session->query_safe("MOVE $skip IN c") if $skip;
		$session->query('\set VERBOSITY sqlstate');
		my @rows = split /\n/, $session->query('FETCH ALL FROM c');
		my ($error) = ($session->{stderr} || '') =~ /ERROR:\s+(\w+)/;

		$session->{stderr} = '';
		$session->quit;
		return $error if defined $error;
		return (1 + @rows) . ' ' . join(' ', grep { !/^\d+$/ || $_ > 20000 } @rows);
	};
}

# Nobody else has anything open in the stream.
my @readers = (reader(q{xrange('s')}, 1), reader(q{xrevrange('s')}, 20000));
my $rescans = reader(q{xrange('s', count => 3) o WHERE 20000 = (SELECT count(i.fields->>'n')
	FROM stream.xrange('s') i WHERE i.fields->>'n' <> o.id::text)}, 1);
$node->safe_psql('postgres', q{SELECT stream.xadd('s', '{"n":"late"}', '20001-0')});
$node->safe_psql('other', 'CALL fill()');
$node->safe_psql('postgres', q{SELECT stream.xadd('s', '{"n":"later"}', '20002-0')});
is($_->(), '20000 ', 'a long read goes on, without what came later') for @readers;
is($rescans->(), '3 ', 'and so does an aggregate that is repeated for each row');

# What commits during the read may lie below entries that are shown.
my $open = $node->background_psql('postgres');
$open->query_safe(q{BEGIN; SELECT stream.xadd('s', '{"n":"open"}', '20003-0')});
$node->safe_psql('postgres', q{SELECT stream.xadd('s', '{"n":"above"}', '20003-*')});
@readers = ((map { reader(q{xrange('s')}, 1) } 1 .. 3), reader(q{xrevrange('s')}, 'above'));
$open->query_safe('COMMIT');
is($readers[0]->(), '20003 late later above', 'what was reserved when the read began is left out');
$_->(5000) for @readers[ 2, 3 ];
$node->safe_psql('other', 'CALL fill()');
is($readers[1]->(), '20003 late later above', 'also once the server has forgotten that commit');
is($readers[2]->(), '15003 late later above', 'a read that has outlasted the reservation finishes');
is($readers[3]->(), '15003 ', 'and so does one in reverse');

# Nor is an entry shown that has come to a lower id, since the last id was set back.
my $reader = reader(q{xrange('s')}, 1);
$node->safe_psql('postgres', q{SELECT stream.xtrim('s', 0)});
$node->safe_psql('postgres', q{SELECT stream.xsetid('s', '10000-0')});
$node->safe_psql('postgres', q{SELECT stream.xadd('s', '{"n":"again"}', '15000-0')});
unlike($reader->(), qr/again/, 'what comes later under a lower id is left out');
$open->quit;

done_testing();
