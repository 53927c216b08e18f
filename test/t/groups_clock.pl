# The clock is put back: what was delivered before, at a time that is still to
# come, is given out again after `retry` all the same.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my ($library) = glob('/usr/lib/*/faketime/libfaketime.so.1');
die 'libfaketime is missing: test/setup.sh test' unless defined $library;

# The server's clock is ahead by what the file says.
my $file = PostgreSQL::Test::Utils::tempdir() . '/ahead';
my $set = sub { open(my $f, '>', "$file.new") or die; print $f $_[0]; close($f); rename("$file.new", $file) or die };
$set->('+2h');
my $node;
{
	local %ENV = (%ENV, LD_PRELOAD => $library, FAKETIME_TIMESTAMP_FILE => $file, FAKETIME_NO_CACHE => 1,
		FAKETIME_DONT_FAKE_MONOTONIC => 1);
	$node = stream_node('main');
}
my $ahead = sub { $node->safe_psql('postgres', 'SELECT round(extract(epoch FROM clock_timestamp()) - ' . time() . ') > 3600') };
is($ahead->(), 't', 'the clock is ahead');
$node->safe_psql('postgres', q{
	SELECT stream.xadd('s', '{"n":1}', '1-0'), stream.xadd('s', '{"n":2}', '2-0');
	SELECT stream.xgroup_create('s', 'g'), stream.xgroup_declare('s', 'g', '{"retry": "1 s"}')});
is($node->safe_psql('postgres', q{SELECT id FROM stream.xreadgroup('s', 'g', 'dies')}), "1-0\n2-0", 'a consumer reads, and dies');

$set->('+0');
wait_for { $ahead->() eq 'f' } 'the clock that is put back';
my $again = '';
my $until = time() + 20;
$again = $node->safe_psql('postgres', q{SELECT id FROM stream.xreadgroup('s', 'g', 'next', count => 1, block => '2 s')})
	while $again eq '' && time() < $until;
is($again, '1-0', 'another is given what it had');
is($node->safe_psql('postgres', q{SELECT id FROM stream.xclaim('s', 'g', 'third', '1 s', '2-0')}), '2-0', 'or claims it');
is($node->safe_psql('postgres', q{SELECT count(*) FROM stream.xpending('s', 'g') WHERE idle < '0'}), 0, 'nothing is idle for less than no time');

is($node->safe_psql('postgres', q{
	SELECT FROM stream.xadd('recent', now() - interval '90 minutes', '{"n":1}');
	SELECT FROM stream.xadd('recent', '{"n":2}');
	SELECT FROM stream.xdeclare('recent', '{"maxage": "1 hour"}');
	CALL stream.upkeep();
	SELECT fields->>'n' FROM stream.xrange('recent')}), 2, 'maxage follows the corrected clock');

$node->safe_psql('postgres', q{
	SELECT stream.xdeclare(key) FROM unnest('{at,in,over}'::text[]) key;
	SELECT stream.xexpireat('at', now() + '1 hour'), stream.xexpire('in', '1 hour'), stream.xexpire('over', '1 ms')});
is($node->safe_psql('postgres', q{
	SELECT count(*) FROM stream.streams
	WHERE expires_at - now() BETWEEN '50 min' AND '61 min' AND stream.xttl(stream) BETWEEN '50 min' AND '61 min'}),
	2, 'and so do deadlines');
ok($node->poll_query_until('postgres', q{SELECT count(*) = 0 FROM stream.catalog WHERE name = 'over'}),
	'at which the worker drops a stream');

$node->safe_psql('postgres', q{
	SELECT stream.xgroup_declare('rated', 'g', '{"rate": 1, "rate_period": "1h"}');
	SELECT count(stream.xadd('rated', '{"n":1}')) FROM generate_series(1, 2)});
my $read = q{SELECT count(*) FROM stream.xreadgroup('rated', 'g', 'c')};
is($node->safe_psql('postgres', $read), 1, 'a group uses up its rate');
$set->('+5h');
wait_for { $ahead->() eq 't' } 'the clock that is put forward';
is($node->safe_psql('postgres', $read), 0, 'a clock that jumps ahead yields no tokens');

done_testing();
