# SQL objects and stored formats of a later version are refused, never shown as empty.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main');

sub query
{
	my ($sql) = @_;

	return $node->safe_psql('postgres', $sql);
}

sub is_refused
{
	my ($what) = @_;

	$node->restart;
	for my $sql (q{SELECT stream.xlen('s')}, q{SELECT stream.xadd('s', '{"a":1}')},
		'TABLE stream.streams', 'CALL stream.fold()')
	{
		my (undef, undef, $error) = $node->psql('postgres', "\\set VERBOSITY verbose\n$sql");

		like($error, qr/55000: .* newer than the loaded library.*HINT:  Install/s, "$what: $sql");
	}
	return;
}

# Add to the format number of some rows, and keep their checksums valid.
sub shift_format
{
	my ($rows, $by) = @_;

	query(
		qq{
		SET stream.repair = on;
		UPDATE stream.$_ SET (bytes, crc) =
			(SELECT b, checksum(b) FROM set_byte(bytes, 0, get_byte(bytes, 0) + $by) b)
		WHERE $rows->{$_}}) for keys %$rows;
	return;
}

query(slurp_file("$ENV{STREAM_TREE}/test/data/checksum.sql"));
query(
	q{
	SELECT stream.xadd('s', '{"a":1}');
	CALL stream.fold();
	SELECT stream.xadd('s', '{"a":2}')});

for my $case (
	[ 'journal', { journal_0 => 'num > 0', journal_1 => 'num > 0' } ],
	[ 'state of a stream', { state => 'stream_id > 0' } ],
	[ 'checkpoint summary', { state => 'stream_id = 0' } ])
{
	my ($what, $rows) = @$case;

	shift_format($rows, 100);
	is_refused($what);
	shift_format($rows, -100);
	$node->restart;
	is(query(q{SELECT stream.xlen('s')}), 2, "$what: nothing was lost");
}

# Versions compare as numbers: 0.100.0 is later than 0.3.0.
query(
	q{UPDATE pg_extension SET extversion = split_part(extversion, '.', 1) || '.100.0'
	  WHERE extname = 'stream'});
is_refused('SQL objects');
is(sqlstate($node, 'DROP EXTENSION stream'), '', 'the extension can still be dropped');

done_testing();
