# xconsume in random queries (test/model/consume_shapes.py; TRIALS sets how many), in loops that
# commit and then fail, and with a client that fetches only the first row.
use strict;
use warnings FATAL => 'all';

use IO::Socket::UNIX;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "search_path = 'public, stream'\n");
my $seed = random_seed() % 1_000_000;

sub ask { return $node->safe_psql('postgres', shift); }

sub refill
{
	return ask(
		q{SELECT xdrop('jobs');
		  SELECT xadd('jobs', fields('n', n), n || '-0') FROM generate_series(1, 5) n;
		  SELECT xgroup_declare('jobs', 'g')});
}

# What another session gets, with a ! for each attempt so far.
sub deliverable
{
	return ask(
		q{SELECT string_agg(id || repeat('!', deliveries::int), ' ')
		  FROM xreadgroup('jobs', 'g', 'next', block => '20 s')});
}

my %trials = (once => 1000, table => 200, wait => 200);
for my $mode (sort keys %trials)
{
	my ($out, $err) = run_command(
		[
			'/usr/bin/python3', "$ENV{STREAM_TREE}/test/model/consume_shapes.py",
			'--mode', $mode, '--seed', $seed, '--trials', $ENV{TRIALS} || $trials{$mode},
			'--dsn', $node->connstr('postgres')
		]);
	is($? >> 8, 0, "random queries, mode $mode, seed $seed") or diag("$out\n$err");
	note($out);
}

# --- a loop that has committed twice ends badly, in a group without retry ---

my %endings = (
	'an error' => q{RAISE 'failed'},
	'the end of its session' => 'PERFORM pg_terminate_backend(pg_backend_pid())',
	'a crash' => q{SET stream.test_point = 'xact-numbered'; COMMIT});
for my $ending (sort keys %endings)
{
	my $log_size = -s $node->logfile;

	refill();
	$node->psql(
		'postgres', qq{
		DO \$\$ DECLARE j record; BEGIN
			FOR j IN SELECT * FROM xconsume('jobs', 'g', 'w', count => 100) LOOP
				IF j.id = '3-0' THEN $endings{$ending}; END IF;
				COMMIT;
			END LOOP;
		END \$\$});
	if ($ending eq 'a crash')
	{
		wait_for { slurp_file($node->logfile, $log_size) =~ /reinitializing/ } 'the crash';
		wait_back($node);
	}
	is(deliverable(), '3-0 4-0 5-0', "after $ending, the rest of the batch is delivered again");
	is(ask(q{SELECT name FROM xinfo_consumers('jobs', 'g') WHERE name ~ 'loop'}),
		'', 'and its temporary consumer is gone');
}

refill();
ask(q{DECLARE c CURSOR WITH HOLD FOR SELECT id FROM xconsume('jobs', 'g', 'w', 100); FETCH 2 c});
is(deliverable(), '3-0 4-0 5-0', 'so it is when the client of a held cursor leaves');

# --- a client that limits the rows of Execute, as JDBC's setMaxRows does ---

my $socket = IO::Socket::UNIX->new(Peer => $node->host . '/.s.PGSQL.' . $node->port) or die $!;

sub message { return $_[0] . pack('N', 4 + length $_[1]) . $_[1]; }

# Returns the SQLSTATEs of the errors, and the transaction status.
sub exchange
{
	my $errors = '';

	print {$socket} @_;
	while (read($socket, my $head, 5) == 5)
	{
		my ($type, $length) = unpack('a N', $head);

		read($socket, my $body, $length - 4);
		$errors .= "$1 " if $type eq 'E' && $body =~ /\0C(\w{5})\0/;
		return "$errors$body" if $type eq 'Z';
	}
	die 'the server closed the connection';
}

sub first_row_then
{
	my ($query, $end) = @_;

	refill();
	exchange(message('Q', "BEGIN\0"));
	exchange(
		message('P', "\0$query\0\0\0"), message('B', "\0" x 8),
		message('E', "\0" . pack('N', 1)), message('S', '')) eq 'T'
	  or die "no first row of $query";
	return exchange(message('Q', "$end\0"));
}

exchange(message('', pack('N', 3 << 16) . "user\0postgres\0\0"));
my $batch = q{(SELECT * FROM xconsume('jobs', 'g', 'w') LIMIT 100) b};
my $sorted = "SELECT id FROM $batch ORDER BY id";
my $bad_second_row = qq{SELECT 1 / (2 - n) FROM (
	SELECT (fields->>'n')::int AS n FROM $batch ORDER BY id OFFSET 0) s};
my $all = '1-0 2-0 3-0 4-0 5-0';

is(first_row_then($sorted, 'COMMIT'), '0A000 I', 'COMMIT refuses rows that are left in a sort');
is(deliverable(), $all, 'which costs no attempt');
is(first_row_then($_, 'ROLLBACK'), 'I', 'ROLLBACK works') for $sorted, $bad_second_row;
is(deliverable(), $all, 'and costs none either');

done_testing();
