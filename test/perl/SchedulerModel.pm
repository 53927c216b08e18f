# Runs a model of the scheduler, and reports each of its lines as a test.
package SchedulerModel;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

our @EXPORT = qw(model_node check_histories check_model);

sub model_node
{
	my $node = stream_node('main');

	$node->safe_psql('postgres', 'CREATE ROLE app; GRANT INSERT ON stream.streams TO app');
	return $node;
}

sub check_histories
{
	my ($node, @rest) = @_;

	return check_model($node, 'model_scheduler.py', @rest);
}

sub check_model
{
	my ($node, $script, $name, $histories, @options) = @_;
	my $first = random_seed() % 1_000_000 * $histories;
	my ($out, $err) = run_command([
		'/usr/bin/python3', '-B', "$ENV{STREAM_TREE}/test/model/$script",
		'--dsn', $node->connstr('postgres'), '--role', 'app',
		'--seed', $first, '--histories', $histories, @options ]);

	is($?, 0, "$name: all have run, from seed $first") or diag($err);
	while ($out =~ /^(passed|failed) (.*)((?:\n .*)*)/mg)
	{
		my ($verdict, $what, $violations) = ($1, $2, $3);

		is($verdict, 'passed', "$name, $what") or diag($violations);
	}
	return;
}

1;
