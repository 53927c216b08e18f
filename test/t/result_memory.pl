# Results that are too large are refused before they are built, and large ones that fit take little
# more than their size.  Each call runs in a backend with capped memory.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RedisPort;
use StreamTest;
use Test::More;

my $MB = 1024 * 1024;
my ($node, $port) = port_node('main', conf => "search_path = 'public, stream'\nwork_mem = '1MB'\n");

# Entries of one node share their field names, so "wide" takes 2 MB to store and 1.1 GB to list.
$node->safe_psql('postgres', q{
	SET ROLE app;
	SELECT xdeclare('wide', '{"node_max_bytes": 8192, "node_max_entries": 1000}');
	SELECT count(xadd('wide', f)) FROM fields(repeat('n', 4500), 1) f, generate_series(1, 245000);
	SELECT count(xadd('long', fields('a', n, 'b', 1, 'c', 1))) FROM generate_series(1, 200000) n;
	SELECT xgroup_create('long', 'g');
	SELECT count(*) FROM xreadgroup('long', 'g', 'c', count => 0);
	SELECT count(xadd('crowd', fields('a', n))) FROM generate_series(1, 4000) n;
	SELECT xgroup_create('crowd', 'g');
	DO $$ BEGIN
		FOR n IN 1..4000 LOOP
			PERFORM * FROM xreadgroup('crowd', 'g', 'c' || n, count => 1);
			COMMIT;
		END LOOP;
	END $$});

# Let the process map only this many more megabytes.  False if it has exited.
sub cap
{
	my ($pid, $megabytes) = @_;
	my ($size) = (eval { slurp_file("/proc/$pid/status") } // '') =~ /^VmSize:\s*(\d+) kB/m;

	return $size
	  && run_log([ 'prlimit', "--pid=$pid", '--as=' . ($size * 1024 + $megabytes * $MB) . ':' ]);
}

# The output and errors of a query in a new session.
sub capped_sql
{
	my ($megabytes, $query) = @_;
	my $session = $node->background_psql('postgres', on_error_stop => 0);

	cap($session->query_safe(q{SELECT pg_backend_pid() WHERE xexists('wide')}), $megabytes)
	  or die 'could not cap the backend';
	my $output = $session->query("\\set VERBOSITY verbose\n$query") . $session->{stderr};
	$session->quit;
	return $output;
}

# A payload with one entry, whose field name of about this size is compressed.
sub compressed_entry
{
	my ($megabytes) = @_;
	my $runs = int($megabytes * $MB / 264);
	my $size = 264 * $runs + 6;
	my $literal = sub { chr(length($_[0]) - 1) . $_[0] };
	my $head = "\1\1\0\1\1\1\xf0" . pack('V', $size - 5) . 'a';
	my @backlen = map { $size >> 7 * $_ & 127 | 128 } reverse 0 .. ($size < 2**28 ? 3 : 4);

	$backlen[0] &= 127;
	my $tail = pack('C*', @backlen) . "\0\1\2\1\0\1\0\1\x81v\2\4\1\xff";
	my $total = 6 + length($head) + 264 * $runs + length($tail);
	my $lzf = $literal->(pack('Vv', $total, 10) . $head) . "\xe0\xff\0" x $runs . $literal->($tail);

	return "\x0f\1\x10" . pack('Q>Q>', 1, 1) . "\xc3" . pack('CNCN', 128, length $lzf, 128, $total)
	  . $lzf . "\1\1\1\0\x09\0" . "\0" x 8;
}

# A payload without entries, with 100 groups whose compressed names have 4 MB each.
sub compressed_names
{
	my $lzf = "\0a" . "\xe0\xff\0" x 16000;
	my $group = "\xc3" . pack('CNCN', 128, length $lzf, 128, 1 + 264 * 16000) . $lzf . "\0" x 4;

	return "\x0f\0\0\0\0\x40\x64" . $group x 100 . "\x09\0" . "\0" x 8;
}

sub restore_sql
{
	my ($payload) = @_;
	my $file = $node->basedir . '/payload';

	unlink $file;
	append_to_file($file, $payload);
	return "SELECT xrestore('restored', pg_read_binary_file('$file'), true), xlen('restored')";
}

# --- SQL ---

like(capped_sql(48, q{SELECT xinfo_stream_full('wide', 0)}),
	qr/54000: result of xinfo_stream_full\(\) would exceed 256 MB\nHINT:  Pass a smaller count/,
	'xinfo_stream_full of too many entries');
is( capped_sql(160, q{
		SELECT i #>> '{entries,199999,1,1}', i #>> '{groups,0,pending,199999,1}',
			pg_column_size(i) > 40e6
		FROM xinfo_stream_full('long', 0) i}),
	'200000|c|t', 'a large result that fits');
is( capped_sql(16, q{
		SELECT xinfo_stream_full('crowd', 0) #>> '{groups,0,consumers,3999,pending,0,2}'}),
	'1', 'one with many consumers');
is( $node->safe_psql('postgres', q{
		SELECT i *= j FROM (SELECT xinfo_stream_full('crowd', 0)) i(info),
			LATERAL (SELECT info::text::jsonb) j(info)}),
	't', 'has the bytes that the server would give it');
is( capped_sql(32, q{
		BEGIN;
		SELECT xcopy('crowd', 'copy');
		SELECT count(*), min(pending), max(pending) FROM xinfo_consumers('copy', 'g');
		ROLLBACK}),
	"t\n4000|1|1", 'xinfo_consumers in the transaction that has created them');
is(capped_sql(16, q{SELECT count(*), count(DISTINCT id) FROM xpending('long', 'g')}),
	'200000|200000', 'xpending');
like(capped_sql(48, q{SELECT xdump('wide')}), qr/54000: stream "wide" is too large/, 'xdump');
is(capped_sql(48, restore_sql(compressed_entry(4))), '|1', 'xrestore of a compressed entry');
like(capped_sql(16, restore_sql(compressed_entry(200))),
	qr/53200: .*stream\.memory/s, 'and of one that cannot be stored');
like(capped_sql(96, restore_sql(compressed_names())),
	qr/53200: .*stream\.memory/s, 'and of names that together cannot');

# --- the Redis port ---

sub capped_command
{
	my ($megabytes, @command) = @_;
	my $client = RedisPort->login($port);
	my $backends = q{FROM pg_stat_activity WHERE usename = 'app'};

	$client->call('XLEN', 'wide');

	# An idle backend of the pool may exit at any time.
	grep { cap($_, $megabytes) } split /\n/, $node->safe_psql('postgres', "SELECT pid $backends")
	  or die 'could not cap any backend';
	my $reply = $client->call(@command);
	$client->disconnect;
	return $reply;
}

for my $command ('XRANGE wide - +', 'XREVRANGE wide + -', 'XINFO STREAM wide FULL COUNT 0')
{
	like(capped_command(48, split ' ', $command), qr/^-ERR the reply would exceed 1 GB/, $command);
}
for my $command ('XRANGE wide - +', 'XREVRANGE wide + -')
{
	my $reply = capped_command(48, split(' ', $command), 'COUNT', 5000);
	my %ids = map { $_ => 1 } $reply =~ /^(\d+-\d+)\r$/mg;

	is(substr($reply, 0, 5) . ' ' . keys %ids, '*5000 5000', "$command, measured and sent");
}
is(substr(capped_command(24, qw(XPENDING long g - + 200000)), 0, 9), "*200000\r\n", 'XPENDING');
is(scalar(() = capped_command(16, qw(XINFO STREAM crowd FULL)) =~ /^seen-time\r$/mg),
	4000, 'XINFO STREAM FULL with many consumers');
like(capped_command(48, 'DUMP', 'wide'), qr/^-ERR stream "wide" is too large/, 'DUMP');
like(capped_command(48, 'RESTORE', 'unpacked', 0, compressed_entry(200)),
	qr/^-OOM .*stream\.memory/, 'RESTORE');

done_testing();
