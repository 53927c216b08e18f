# Two open transactions each make one call on the pending job 5, in every pairing and order.  One
# commits, and the other trims the finished jobs around it, which it deletes as a run if it can.
#
# After every call, its session must see the committed entries less those that it has removed, and
# the call must have reported what it removed.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use StreamTest;
use Test::More;

my $ENTRIES = 30;

my $node = stream_node('main', conf => q{
	search_path = 'public, stream'
	client_min_messages = error});

# The sessions take turns, so a wait would never end.  Such a call is rolled back.
$node->safe_psql('postgres', q{
	CREATE FUNCTION try(query text) RETURNS text LANGUAGE plpgsql SET lock_timeout = '2ms' AS $$
	DECLARE removed text;
	BEGIN
		EXECUTE query INTO removed;
		RETURN removed;
	EXCEPTION
		WHEN lock_not_available THEN RETURN '0';
		WHEN OTHERS THEN RETURN SQLSTATE || ' ' || SQLERRM;
	END $$;
	CREATE FUNCTION visible(key text) RETURNS text LANGUAGE sql AS $$
		SELECT concat_ws(' ', xlen(key), string_agg(split_part(id::text, '-', 1), ' ' ORDER BY id))
		FROM xrange(key) $$});

my ($trimmer, $other) = map { { name => $_, psql => $node->background_psql('postgres') } }
  qw(trimmer other);
my ($key, %committed, @history);

sub no_removal { return "SELECT 0 * count(*) FROM $_[0]" }

# xackdel also reports 1 if only the pending record was left.
sub removals { return "SELECT count(*) FILTER (WHERE result = 1 AND EXISTED) FROM $_[0]" }

# Each call returns the number of entries that it has removed.
my $TRIM = q{SELECT xtrim(KEY, 0, refs => 'ACKED')};
my $DELETE = q{SELECT xdel(KEY, '5-0')};
my $DELETE_ENTRY = removals(q{xdelex(KEY, '5-0', 'KEEPREF')});
my @calls = (
	$TRIM, $DELETE, $DELETE_ENTRY,
	q{SELECT xtrim(KEY, minid => '6-0', refs => 'KEEPREF')},
	removals(q{xackdel(KEY, 'g', '5-0', 'ACKED')}),
	no_removal(q{xack(KEY, 'g', '5-0')}),
	no_removal(q{xclaim(KEY, 'g', 'd', '0', '5-0')}),
	no_removal(q{xclaim(KEY, 'g', 'd', '0', '5-0', force => true)}),
	no_removal(q{xnack(KEY, 'g', 'SILENT', '5-0')}),
	no_removal(q{xnack(KEY, 'g', 'FAIL', '5-0', force => true)}),
	no_removal(q{xreplay(KEY, 'g', '4-0', '6-0')}));

sub query
{
	my ($session, $sql) = @_;

	push @history, "$session->{name}: $sql";
	return $session->{psql}->query_safe($sql);
}

sub expected
{
	my ($session) = @_;

	return grep { !$session->{removed}{$_} } sort { $a <=> $b } keys %committed;
}

sub commit
{
	my ($session) = @_;

	delete @committed{ keys %{ delete $session->{removed} } };
	return query($session, 'COMMIT');
}

sub call
{
	my ($session, $sql) = @_;
	my $begin = $session->{removed} ? '' : 'BEGIN; ';

	$session->{removed} //= {};

	my @before = expected($session);

	$sql =~ s/KEY/'$key'/g;
	$sql =~ s/EXISTED/(grep { $_ == 5 } @before) ? 'true' : 'false'/e;

	my ($reported, $visible) = split /\n/,
	  query($session, "${begin}SELECT try(\$\$$sql\$\$); SELECT visible('$key')");
	my ($length, @ids) = split / /, $visible;
	my %stays = map { $_ => 1 } @ids;
	my @removed = grep { !$stays{$_} } @before;

	$session->{removed}{$_} = 1 for @removed;
	die "it reported '$reported', and removed (@removed)\n" if $reported ne @removed;

	my @after = expected($session);

	die "it sees $length entries (@ids), not (@after)\n" if "$length @ids" ne @after . " @after";
	return;
}

sub run_history
{
	my ($without_entry, @turns) = @_;

	%committed = map { $_ => 1 } 1 .. $ENTRIES;
	query($other, qq{
		SELECT xgroup_create('$key', 'g', mkstream => true);
		SELECT count(xadd('$key', fields('n', n), n || '-0')) FROM generate_series(1, $ENTRIES) n;
		SELECT count(*) FROM xreadgroup('$key', 'g', 'c', count => 10);
		SELECT xack('$key', 'g', array_agg(id)) FROM xpending('$key', 'g')
		WHERE id NOT IN ('1-0', '5-0')});
	if ($without_entry)
	{
		call($other, $DELETE_ENTRY);
		commit($other);
	}
	call(@$_) for @turns;
	commit($other);
	call($trimmer, $_) for $TRIM, $DELETE;

	# Rolling back many deletions makes the transaction sort its list of them anew.
	query($trimmer, qq{
		SAVEPOINT s;
		SELECT xdel('$key', ARRAY(SELECT id FROM xrange('$key', '11-0')));
		ROLLBACK TO s});
	call($trimmer, $TRIM);
	commit($trimmer);
	call($other, 'SELECT count(*) FROM xcheck(KEY)');
	return commit($other);
}

my @histories;

for my $own (map { [ $trimmer, $_ ] } @calls)
{
	for my $foreign (map { [ $other, $_ ] } @calls)
	{
		push @histories, map { ([ $_, $own, $foreign ], [ $_, $foreign, $own ]) } 0, 1;
	}
}

my $failure = '';

for my $n (keys @histories)
{
	($key, @history) = ("history$n");
	next if eval { run_history(@{ $histories[$n] }); 1 };
	$failure = join "\n", @history, $@;
	last;
}
is($failure, '', 'each session sees its own removals and the committed ones');
$_->{psql}->quit for $trimmer, $other;

my $state = logical_state($node);

$node->stop('immediate');
$node->start;
is(logical_state($node), $state, 'recovery gives the same streams');

done_testing();
