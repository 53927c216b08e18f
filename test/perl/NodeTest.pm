# Helpers for tests of one server: queries, open sessions and eviction.
package NodeTest;

use strict;
use warnings FATAL => 'all';

use Carp qw(croak);
use Exporter 'import';
use StreamTest;

our @EXPORT = qw(primary_node ask session answer evict);

# Checkpoints of streams happen only where a test asks for them.
sub primary_node
{
	my ($name, %opt) = @_;
	my $conf = "search_path = 'public, stream'\nautovacuum = off\nstream.fold_size = 0\n";

	return stream_node($name, %opt, streaming => 1, conf => $conf . ($opt{conf} // ''));
}

sub ask
{
	my ($node, $sql, $dbname) = @_;

	return $node->safe_psql($dbname // 'postgres', $sql);
}

# A session that stays open, after some first statements.
sub session
{
	my ($node, $sql) = @_;
	my $session = $node->background_psql('postgres', on_error_stop => 0);

	$session->query_safe("\\set VERBOSITY sqlstate\n" . ($sql // ''));
	return $session;
}

# What a session says to a statement: its rows, or the SQLSTATE.
sub answer
{
	my ($session, $sql) = @_;
	my $out = $session->query($sql);
	my ($error) = ($session->{stderr} || '') =~ /ERROR:\s+(\w+)/;

	$session->{stderr} = '';
	return $error // $out;
}

# Runs a stream checkpoint, and evicts all nodes that no open transaction holds.  Dies if there are
# nodes in memory and none has left, so do not call it during concurrent appends.
sub evict
{
	my ($node, $dbname) = @_;
	my $bytes = q{SELECT sum(bytes) FROM stream.memory_use WHERE kind <> 'state'};
	my $evict = q{SET stream.test_point = 'leave-all'; CALL stream.fold()};
	my ($before, $after) = split /\n/, ask($node, "$bytes; $evict; $bytes", $dbname);

	croak "nothing was evicted: $after bytes remain" if $after > 0 && $after >= $before;
	return;
}

1;
