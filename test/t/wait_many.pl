# Waiting for many streams at once: what a call may take of the memory of all.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

bound_wakeups();

my $node = stream_node('wait_many', conf => "stream.memory = '16MB'\nstream.fold_size = 0\nstatement_timeout = '60 s'\n");
$node->safe_psql('postgres', q{
	ALTER DATABASE postgres SET search_path = public, stream;
	CREATE ROLE guest; GRANT USAGE ON SCHEMA stream TO guest});
$node->safe_psql('postgres', q{
	SELECT xgroup_create('quiet', 'g', mkstream => true), xgrant('quiet', 'SELECT, UPDATE', 'guest')});

sub sql
{
	return $node->safe_psql('postgres', $_[0]);
}

my %read = (
	'xread_many' => q{xread_many(array_fill('KEY'::text, ARRAY[N]), array_fill('0'::streampos, ARRAY[N]), block => '1 h')},
	'xreadgroup_many' => q{xreadgroup_many(array_fill('KEY'::text, ARRAY[N]), 'g', 'c', block => '1 h')},
);

for my $f (sort keys %read)
{
	# A name that is repeated: one place in line, for a stream that is there or is not.
	for my $key ($f eq 'xread_many' ? ('quiet', 'missing') : ('quiet'))
	{
		my $reader = background($node, 'SELECT count(*) > 0 FROM ' . $read{$f} =~ s/KEY/$key/r =~ s/N/500/gr);
		my $line = "SELECT count(*) FROM activity WHERE stream = '$key' AND state = 'waiting'";

		wait_for { sql(q{SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Extension' AND query LIKE '%array_fill%'}) eq '1' } 'the reader';
		is(sql($line), 1, "$f: one place in line for a $key stream");
		sql("SELECT xadd('$key', fields('n', 1))");
		is(($reader->())[0], 't', 'and it is woken');
		sql(qq{SELECT xtrim('$key', maxlen => 0)});
	}

	# A role that may only read cannot fill the memory of all.
	is(sqlstate($node, q{SET ROLE guest; SELECT * FROM } . $read{$f} =~ s/KEY/quiet/r =~ s/N/1000000/gr),
		'54000', "$f: not of a million");
	is(sqlstate($node, q{SELECT xadd('other', fields('n', 1))}), '', 'others can add');
}

# xwaitgroup_many ends when one of its groups gets an entry, or when its token is used.
sql(q{SELECT xgroup_declare(k, 'g') FROM unnest('{first,second}'::text[]) k});
for my $case (
	[ q{SELECT xwake('first', 'g', 7)}, '{}', 'xwake' ],
	[ q{SELECT xadd('second', fields('n', 1))}, '{2}', 'an append' ])
{
	my ($statement, $ready, $what) = @$case;
	my $reader = background($node,
		q{CALL xwaitgroup_many('{first,second}', '{g,g}', '1 h', token => 7)});

	wait_for {
		sql(q{SELECT count(*) FROM pg_stat_activity
			WHERE wait_event_type = 'Extension' AND query LIKE 'CALL xwaitgroup_many%'}) eq '1'
	} 'the reader';
	sql($statement);
	is(($reader->())[0], $ready, "xwaitgroup_many: woken by $what");
}

# Of the positions of a repeated name the lowest counts, wherever it stands.
for my $after ('{5-0,9-0}', '{9-0,5-0}')
{
	sql(q{SELECT xdrop('twice'); SELECT xdeclare('twice')});
	my $reader = background($node, "SELECT id FROM xread_many('{twice,twice}', '$after', block => '1 h')");
	wait_for { sql(q{SELECT count(*) FROM activity WHERE stream = 'twice' AND state = 'waiting'}) ne '0' } 'the reader';
	sql(q{SELECT xadd('twice', fields('n', 1), '7-0')});
	is(($reader->())[0], '7-0', "after $after");
}

# When the memory is full who waits for one stream still can; those who would wait
# for many are refused before they take what frees memory.
sql(q{SELECT xgroup_create('s' || n, 'g', mkstream => true) FROM generate_series(1, 900) n});
for my $bytes (10_000, 100)
{
	is(sqlstate($node, "DO \$\$ BEGIN LOOP PERFORM xadd('full', fields('n', repeat('x', $bytes))); COMMIT; END LOOP; END \$\$"),
		'53200', "no room for $bytes bytes");
}
is(sqlstate($node, q{SET statement_timeout = '1 s'; SELECT * FROM xread('quiet', '$', block => '1 h')}), '57014', 'one can be waited for');

my $keys = q{ARRAY(SELECT 's' || n FROM generate_series(1, 900) n)};
for my $f (qq{xread_many($keys, array_fill('0'::streampos, ARRAY[900]), block => '1 h')}, qq{xreadgroup_many($keys, 'g', 'c', block => '1 h')})
{
	my ($name) = $f =~ /^(\w+)/;
	my @readers;

	for my $n (1 .. 20)
	{
		my $reader = background($node, "SET application_name = 'r$n'; SELECT count(*) FROM $f; SELECT 'over';", go_on => 1);

		push @readers, $reader;
		wait_for { $reader->('peek') =~ /over/ ||
			sql(qq{SELECT count(*) FROM pg_stat_activity WHERE application_name = 'r$n' AND wait_event_type = 'Extension'}) eq '1' } 'a reader that waits or is refused';
	}
	like(join('', map { $_->('peek') } @readers), qr/over/, "$name: some are refused");
	is(sqlstate($node, q{SELECT xadd('other', fields('n', repeat('x', 100000)))}), '',
		'the reserve is left alone, and so much of the spare that a small stream can append');
	is(sqlstate($node, q{SELECT xtrim('full', maxlen => (xlen('full') - 1))}), '', 'what frees memory goes on');
	sql(q{SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE application_name ~ '^r[0-9]'});
	like(join('', map { ($_->())[1] } @readers), qr/53200/, 'for want of memory');
}

done_testing();
