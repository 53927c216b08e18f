# Pipelines on streams and groups whose settings act at the commit.  They share a transaction unless
# that might show, so each is compared with the same commands sent one by one.
use strict;
use warnings FATAL => 'all';

use RedisPort;
use StreamTest;
use Test::More;

my ($node, $port) = port_node('policies',
	conf => "search_path = 'public, stream'\nautovacuum = off\nstream.max_workers = 0");
my $session = $node->background_psql('postgres');
my $client = RedisPort->login($port);
my $prefix = 0;

# Without checkpoints, each commit that changes a stream leaves rows in the journal.
sub commits
{
	return $session->query_safe('SELECT count(DISTINCT xmin::text)
		FROM (SELECT xmin FROM journal_0 UNION ALL SELECT xmin FROM journal_1) rows');
}

sub pipeline
{
	my @commands = @_;

	$client->write_bytes(join('', map { "$_\r\n" } @commands));
	return map { $client->reply } @commands;
}

# No two of these share a bucket.
my $UNRELATED_KEYS =
  'SELECT min(k) FROM generate_series(1, 2000) k GROUP BY hashtext(k::text) & 4095 ORDER BY 1';

# The streams @a and @b have entries 1-0 and so on, and a group g that has delivered the first ones.
# Entries that are `keys` apart have the same field k.  Returns the commits and all that was seen.
sub run
{
	my ($case, $send) = @_;
	my %case = (entries => 200, held => 100, keys => 1000, jobs => 100, %$case);
	my $own = ++$prefix . ':';

	for my $stream ("${own}a", "${own}b")
	{
		my $options = ($case{group} // '{}') =~ s/@/$own/gr;
		my $deletes = $case{delete_acked} ? 'true' : 'false';

		$session->query_safe(qq{
			SET ROLE app;
			SELECT xgroup_declare('$stream', 'g', '$options');
			SELECT xdeclare('$stream', '{"delete_acked": $deletes}');
			SELECT count(xadd('$stream', fields('k', k[n % $case{keys} + 1]), n || '-0'))
			FROM generate_series(1, $case{entries}) n, (SELECT array($UNRELATED_KEYS)) keys (k);
			RESET ROLE});
		pipeline("XREADGROUP GROUP g c COUNT $case{held} STREAMS $stream >");
	}
	my @commands = map { my $n = $_; map { s/\bID\b/$n-0/gr } @{ $case{job} } } 1 .. $case{jobs};
	my $before = commits();
	my @replies = $send->(map { s/@/$own/gr } @{ $case{first} // [] }, @commands);
	my $commits = commits() - $before;

	push @replies, $session->query_safe(qq{
		SELECT string_agg(concat_ws(' ', stream, id, consumer, deliveries), ',' ORDER BY stream, id)
		FROM pending WHERE stream LIKE '$own%';
		SELECT xlen('${own}a'), xlen('${own}b'), xlen('${own}dead')});
	return ($commits, [ map { s/(?:\$\d+\r\n)?\b$own(?=[a-z])/@/gr } @replies ]);
}

sub check
{
	my ($name, %case) = @_;
	my ($commits, $pipelined) = run(\%case, \&pipeline);
	my (undef, $alone) = run(\%case, sub { map { pipeline($_) } @_ });

	is_deeply($pipelined, $alone, "$name: same outcome");
	is(join('', grep { /^-/m } @$pipelined), '', "$name: no error");
	is($commits, $case{commits}, "$name: commits") if defined $case{commits};
	return;
}

my $ACK = 'XACK @a g ID';
my $NACK = 'XNACK @a g FAIL IDS 1 ID';
my $READ = 'XREADGROUP GROUP g c COUNT 1 STREAMS @a >';
my $READ_B = 'XREADGROUP GROUP g c COUNT 1 STREAMS @b >';
my $ORDERED = '{"order_key": "k", "retry": "1h"}';
my $RETRIED = '{"backoff": ["1h"], "max_deliveries": 5, "dead_letter": "@dead", "retry": "1h"}';

# --- reads after acknowledgements that may free an order key or a slot ---

my %ordered = (group => $ORDERED, job => [ $ACK, $READ ]);
check('order_key, drained', %ordered, entries => 100, commits => 100);
check('order_key, draining', %ordered, entries => 150, commits => 100);
check('max_active, another stream',
	group => '{"max_active": 100}', job => [ $ACK, 'XLEN @b' ], commits => 1);
check('options that no acknowledgement affects',
	group => $RETRIED, job => [ $ACK, $READ ], commits => 1);
check('reads with an order key', %ordered, job => [$READ], commits => 1);

my %one_key = (group => $ORDERED, keys => 1, entries => 1, held => 1, jobs => 1);
check('an entry waits for its key', %one_key, entries => 4, jobs => 3, job => [ $ACK, $READ ]);
check('an entry waits for a slot',
	%one_key, group => '{"max_active": 1}', entries => 4, jobs => 3, job => [ $ACK, $READ ]);
check('a claim waits for a slot',
	%one_key, group => '{"max_active": 1, "backoff": ["1h"]}', entries => 2,
	job => [ $NACK, $READ, 'SELECT 0', 'XACK @a g 2-0', 'XCLAIM @a g d 0 1-0 JUSTID' ]);
check('a new entry waits', %one_key, job => [ $ACK, 'XADD @a 2-0 k 0', $READ ]);
check('a new entry waits in MULTI',
	%one_key, job => [ $ACK, 'MULTI', 'XADD @a 2-0 k 0', $READ, 'EXEC' ]);
check('an entry waits in a stream that MULTI renames',
	%one_key, entries => 2, job => [ $ACK, 'MULTI', 'RENAME @a @b', $READ_B, 'EXEC' ]);

# --- every option of a group ---

# The commits of three reads: alone, after an acknowledgement each, and after a release each.
# No entry has the fair_key, or the held entries would not be the first three.
my %options = (
	retry => [ '"1h"', 1, 1, 1 ],
	dead_letter => [ '"@dead", "max_deliveries": 5', 1, 1, 4 ],
	in_order => [ 'false', 1, 1, 1 ],
	consumer_ttl => [ '"1h"', 1, 1, 1 ],
	paused_until => [ '"2001-01-01T00:00:00Z"', 1, 1, 1 ],
	rate => [ 1000, 1, 1, 1 ],
	rate_period => [ '"1h"', 1, 1, 1 ],
	burst => [ '100, "rate": 1000', 1, 1, 1 ],
	jitter => [ 0.5, 1, 1, 1 ],
	target => [ '"1min"', 1, 1, 1 ],
	backoff => [ '["1h"]', 1, 1, 4 ],
	max_deliveries => [ 5, 1, 1, 4 ],
	order_key => [ '"k"', 1, 4, 4 ],
	max_active => [ 100, 1, 4, 4 ],
	fair_key => [ '"absent"', 3, 4, 4 ],
	max_active_per_key => [ '100, "fair_key": "absent"', 3, 4, 4 ],
	rate_per_key => [ '1000, "fair_key": "absent"', 3, 4, 4 ],
	burst_per_key => [ '100, "rate_per_key": 1000, "fair_key": "absent"', 3, 4, 4 ],
	priority_key => [ '"k"', 3, 4, 4 ]);
for my $name (sort keys %options)
{
	my ($value, @commits) = @{ $options{$name} };

	check("$name, $_->[0]", group => qq({"$name": $value}), job => $_, commits => shift @commits,
		entries => 6, held => 3, jobs => 3)
	  for [$READ], [ $ACK, $READ ], [ $NACK, $READ ];
}
check('paused', group => '{"paused": true}', entries => 3, jobs => 3, commits => 1,
	job => [ "$NACK FORCE", $READ ]);

my $refusal = ($node->psql('postgres', q{SELECT xgroup_declare('s', 'g', '{"": 0}')}))[2];
is_deeply([ sort split /, /, $refusal =~ s/.*Valid options are |\.$//sgr ],
	[ sort 'start', 'paused', keys %options ], 'no option is left out');

# Turns and priorities apply only to committed entries.
check("a new entry overtakes others, $_",
	group => qq({"$_": "k"}), entries => 1, held => 1, jobs => 1,
	job => [ $ACK, 'XADD @a 2-0 k 5', 'XADD @a 3-0 k 5', 'XADD @a 4-0 k 1', $READ, $READ ])
  for qw(fair_key priority_key);

# --- delete_acked ---

my %deleting = (delete_acked => 1, commits => 1);
check('pending entries', %deleting,
	job => [ 'XPENDING @a g', 'XCLAIM @a g d 0 ID', $NACK, 'XAUTOCLAIM @a g c 0 0 COUNT 1', $ACK ]);
check('the key', %deleting, job => [ $ACK, 'EXPIRE @a 100000', 'EXISTS @a', 'TYPE @a' ]);
check('the length of another stream', %deleting, job => [ $ACK, 'XLEN @b' ]);
check('the length after a read', %deleting, job => [ $READ, 'XLEN @a' ]);
check("a deleted entry, $_", delete_acked => 1, jobs => 3, job => [ $ACK, $_ ])
  for 'XLEN @a', 'XRANGE @a ID ID', 'XCLAIM @a g d 0 ID FORCE', "$NACK FORCE";
check('NOACK', delete_acked => 1, jobs => 3, job => [ $READ =~ s/COUNT/NOACK COUNT/r, 'XLEN @a' ]);

# --- deliveries after XNACK ---

check('no limits', group => '{"retry": "1h"}', job => [ $NACK, $READ ], commits => 1);
check('backoff', group => $RETRIED, job => [ $NACK, $READ ]);
check('backoff and claims', group => $RETRIED, job => [ $NACK, 'XAUTOCLAIM @a g d 0 ID COUNT 2' ]);
check('no backoff', group => '{"max_deliveries": 5}', job => [ $NACK, $READ ]);
check('a release in another stream', group => $ORDERED, job => [ $NACK, $READ_B ]);
check('the last attempt',
	group => $RETRIED, jobs => 3, job => [ 'XNACK @a g FATAL IDS 1 ID', $READ, 'XLEN @dead' ]);
check('the last attempt in a stream that MULTI renames',
	group => $RETRIED, jobs => 1,
	job => [ 'XNACK @a g FATAL IDS 1 ID', 'MULTI', 'RENAME @a @b', $READ_B, 'EXEC' ]);
check('a release frees a key', %one_key, entries => 2, job => [ $NACK =~ s/FAIL/FATAL/r, $READ ]);
check("a release frees a slot, $_", %one_key, group => '{"max_active": 1}', job => [ $NACK, $_ ])
  for $READ, 'XCLAIM @a g d 0 ID';
check('releases trip the circuit breaker',
	group => $RETRIED, entries => 1100, held => 1000, jobs => 4, job => [ $NACK, $READ ],
	first => [ 'XNACK @a g FAIL IDS 996 ' . join(' ', 5 .. 1000) ]);

is($session->query_safe('SELECT count(*) FROM xcheck()'), 0, 'nothing is corrupt');
$session->quit;
done_testing();
