# With DELREF, a job that is redriven in place is retained as long as a new one, and no longer.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;

my $node = stream_node('main',
	conf => "search_path = 'public, stream'\nmax_prepared_transactions = 1\n");

sub sql { return $node->safe_psql('postgres', shift) }

# Job n has the id n-0 and about 220 bytes.
sub produce
{
	my ($first, $last, $trim) = @_;
	$trim = $trim ? ", $trim" : '';

	# A policy by size trims only what earlier transactions have added.
	return sql(join ';', map { qq{SELECT count(xadd('s', fields('n', n, 'pad', repeat('x', 200)),
		(n || '-0')::streampos $trim)) FROM generate_series($_) n} } "$first, $last - 1",
		"$last, $last");
}

# Of 3,000 jobs, every other one from 101 to 2,299 dies.  That is more than one batch.
sub kill_jobs
{
	my ($dead) = @_;
	my $options = $dead eq 'letters' ? '{"max_deliveries": 2, "dead_letter": "dead"}' : '{}';

	sql(qq{SELECT xdrop('s'), xdrop('dead'); SELECT xgroup_declare('s', 'g', '$options');
		SELECT xdeclare('s', '{"refs": "DELREF"}')});
	produce(1, 3000);
	sql(q{SELECT xnack('s', 'g', 'FATAL', array_agg(id) FILTER (WHERE dies)),
			xack('s', 'g', array_agg(id) FILTER (WHERE NOT dies))
		FROM xreadgroup('s', 'g', 'c', count => 0), CAST(fields->>'n' AS int) n,
			LATERAL (SELECT n BETWEEN 101 AND 2299 AND n % 2 = 1) d(dies);
		SELECT xreclaim('s', 'g', '0', count => 10000)});
	return;
}

sub oldest { return sql(q{SELECT fields->>'n' FROM xrange('s', count => 1)}) }

# Runs all jobs, and returns how many of them were redriven.
sub drain
{
	return sql(q{SELECT count(*) FILTER (WHERE id <= '3000-0')
		FROM xconsume('s', 'g', 'c', count => 0)});
}

my $redrive = q{SELECT xredrive('s', 'g')};
my $run = q{SELECT xrun('s', 'g', array_agg(id)) FROM xjobs_range('s', 'g', 'dead')};

# Each keeps about 3,000 jobs.
my %limits = (
	'a maxlen policy' => { policy => '{"maxlen": 3000}' },
	'a maxbytes policy' => { policy => '{"maxbytes": 680000}' },
	'xadd with maxlen' => { trim => 'maxlen => 3000' },
	'xadd with an approximate maxlen' => { trim => 'maxlen => 3000, approx => true' },
	'xadd with minid' => { trim => q{minid => (n - 2999 || '-0')::streampos} },
	'an approximate xtrim' => { then => q{SELECT xtrim('s', 3000, approx => true)} });

for my $name (sort keys %limits)
{
	my $limit = $limits{$name};
	my $append = sub { produce(@_, $limit->{trim}); sql($limit->{then}) if $limit->{then} };

	for my $case ([ letters => $redrive, 1 ], [ parked => $run, 1 ], [ parked => $redrive, 0 ])
	{
		my ($dead, $call, $is_read) = @$case;

		kill_jobs($dead);
		sql("SELECT xdeclare('s', '$limit->{policy}')") if $limit->{policy};
		sql($call);
		$append->(3001, 5500);
		is(oldest(), 101, "$name stops at the first redriven job ($dead)");
		if ($is_read)
		{
			is(drain(), 1100, '... all of them run');
			$append->(5501, 5600);
			cmp_ok(oldest(), '>', 2299, '... and are then removed');
		}
		else
		{
			$append->(5501, 6500);
			cmp_ok(oldest(), '>', 3000, '... but only until newer jobs are removed too');
		}
	}
}

my $cap = 'maxlen => 3000';
my $crash = sub { $node->stop('immediate'); $node->start };
my %events = (
	'a crash' => $crash,
	'a checkpoint' => sub { sql('CALL fold()'); $node->restart },
	'an export' => sub { sql(q{SELECT ximport('s', xexport('s'), replace => true)}) },
	'a copy' => sub { sql(q{SELECT xcopy('s', 't'), xdrop('s'); SELECT xrename('t', 's')}) },
	'a failed attempt' => sub {
		sql(q{SELECT xnack('s', 'g', 'FAIL', id) FROM xreadgroup('s', 'g', 'c', count => 1)});
	});

for my $name (sort keys %events)
{
	kill_jobs('letters');
	sql($redrive);
	$events{$name}->();
	produce(3001, 5999, $cap);
	is(oldest(), 101, "the jobs are retained after $name");
	produce(6000, 6000, $cap);
	is(oldest(), 3001, '... for exactly maxlen appends');
}

for my $dead (qw(letters parked))
{
	kill_jobs($dead);
	sql("BEGIN; $redrive; PREPARE TRANSACTION 'r'");
	produce(3001, 3500, $cap);
	is(oldest(), 101, "an open redrive stops a trim ($dead)");
	$crash->();
	produce(3501, 4000, $cap);
	sql("COMMIT PREPARED 'r'");
	is(drain(), 1100, '... also after a crash');

	kill_jobs($dead);
	sql("BEGIN; SAVEPOINT s; $redrive; ROLLBACK TO s; COMMIT");
	produce(3001, 3200, $cap);
	is(oldest(), 201, 'one that was rolled back does not');
}

kill_jobs('parked');
sql($redrive);
sql(q{SELECT xnack('s', 'g', 'FATAL', id) FROM xreadgroup('s', 'g', 'c', count => 1)});
produce(3001, 3500, $cap);
is(oldest(), 103, 'nor does a job that has died again');

my $exact = q{SELECT xtrim('s', minid => '200-0', refs => 'KEEPREF')};
like(($node->psql('postgres', $exact))[2], qr/WARNING: .* removes redriven/, 'exact xtrim warns');
is(oldest(), 200, '... and removes what it names');
produce(3501, 3502, $cap);
is(oldest(), 201, '... whose pending records stop no later trim');
is(($node->psql('postgres', q{SELECT xtrim('s', 0, approx => true)}))[2], '', 'a purge is quiet');
is(oldest(), '', '... and complete');

# A read moves only some of the jobs that have no attempts left.
for my $ids (q{'*'}, q{ARRAY(SELECT id FROM xrange('s'))})
{
	kill_jobs('letters');
	sql(qq{$redrive;
		SELECT xnack('s', 'g', 'FATAL', array_agg(id)) FROM xreadgroup('s', 'g', 'c', count => 0);
		SELECT FROM xreadgroup('s', 'g', 'c')});
	is(sql("SELECT xredrive('s', 'g', $ids)"), 1100, 'a redrive takes jobs not yet moved too');
	is(drain(), 1100, '... and they run');

	my $read = q{SELECT fields->>'n', deliveries FROM xconsume('s', 'g', 'c', count => 1)};
	my $fail = "BEGIN; $read; ROLLBACK; SELECT xredrive('s', 'g', $ids)";

	produce(3001, 3002);
	is(sql("$fail; $fail; $read") =~ tr/\n/ /r, '3001|0 0 3001|1 1 3001|0',
		'... also one whose attempts were all rolled back');
}

# These jobs are parked although their group has a dead-letter queue.
kill_jobs('parked');
sql(q{SELECT xgroup_declare('s', 'g', '{"max_deliveries": 2, "dead_letter": "dead"}');
	SELECT xdeclare('s', '{"maxlen": 10, "refs": "ACKED"}'); CALL upkeep()});
is(oldest(), 101, 'ACKED keeps jobs that have not reached the dead-letter queue');
sql(q{SELECT xreclaim('s', 'g', '0', count => 10000); CALL upkeep()});
is(sql(q{SELECT xlen('s'), xlen('dead')}), '10|1100', '... until they have');

# The ids are from 1970, and no newer entry tells the time of the redrive.
kill_jobs('letters');
sql(qq{$redrive; SELECT xdeclare('s', '{"maxage": "1 day"}'); CALL upkeep()});
is(oldest(), 101, 'maxage counts from the redrive');
sql(q{SELECT xadd('s', fields('n', 0)); CALL upkeep()});
is(oldest(), 101, '... also after an append');
is(sql('SELECT count(*) FROM xcheck()'), 0, 'the streams are sound');
sql(q{SELECT xdeclare('s', '{"maxage": "100 ms"}')});
ok($node->poll_query_until('postgres', q{SELECT xlen('s') = 0}), '... and then ends the jobs');

done_testing();
