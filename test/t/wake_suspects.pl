# A waiter that skips suspects takes no wake-up from one that would run them.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StreamTest;
use Test::More;
use Wakeups qw(asleep);

bound_wakeups();

my $node = primary_node('main');
my $admin = session($node);

# Puts waiters in line.  Those for which the argument is true skip suspects.
sub line_up
{
	my ($key, @skips) = @_;
	my @waiters;

	for my $skips (@skips)
	{
		push @waiters, background($node,
			"CALL xwaitgroup_many('{$key}', '{g}', '1 day', skip_suspects => '{$skips}')");
		wait_for { asleep($admin, $key) == @waiters } 'a waiter';
	}
	return @waiters;
}

sub wakes
{
	my ($key, $waiter, $what) = @_;

	return is(($waiter->())[0], '{1}', "$key: $what");
}

# Each function runs the job of a queue twice without an outcome.  It returns the step that ends
# the second attempt, which makes the job a suspect.
my %interruptions = (
	rollback => sub {
		ask($node, q{BEGIN; SELECT xconsume('rollback', 'g', 'c', 1); ROLLBACK});
		my $dying = session($node, q{BEGIN; SELECT xconsume('rollback', 'g', 'c', 1)});

		return sub { $dying->quit };
	},
	timeout => sub {
		my $read = q{SELECT xreadgroup('timeout', 'g', 'c', block => '1 day')};

		ask($node, qq{
			SELECT xqueue('timeout', 'g', '{"retry": "1ms"}');
			$read;
			$read;
			SELECT xqueue('timeout', 'g', '{"retry": "1 day"}')});
		return sub {
			ask($node, q{
				SELECT xqueue('timeout', 'g', jsonb_build_object('retry', idle + '500 ms'))
				FROM pending WHERE stream = 'timeout'});
		};
	});

for my $key (sort keys %interruptions)
{
	ask($node, qq{SELECT xqueue('$key', 'g', '{"backoff": null}'), xadd_json('$key', '1')});
	my $interrupt = $interruptions{$key}->();
	my ($first, $second, $runs_suspects) = line_up($key, qw(t t f));

	$interrupt->();
	wakes($key, $runs_suspects, 'a suspect wakes the waiter behind those that skip it');
	ask($node, "SELECT xadd_json('$key', n::text::jsonb) FROM generate_series(2, 3) n");
	wakes($key, $_, 'an ordinary job wakes one that skips suspects') for $first, $second;
}

done_testing();
