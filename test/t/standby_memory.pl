# A long report on a standby keeps the journal.  That must not make checkpoints any rarer, because
# a standby with little memory depends on them.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StandbyTest;
use StreamTest;
use Test::More;

my $primary = primary_node('primary', conf => q{
stream.fold_size = '1MB'
wal_keep_size = '128MB'
hot_standby_feedback = on
});
ask($primary, q{SELECT xdeclare('s')});
my $standby = standby_node($primary, 'standby', q{stream.memory = '8MB'});
my $report = session($standby, 'BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');

wait_for { ask($primary, 'SELECT count(backend_xmin) FROM pg_stat_replication') } 'feedback';

my $writer = session($primary);
my $reader = session($standby);
my $checkpointed = q{SELECT unsaved_bytes < 1024 * 1024 FROM folds};
my $append = q{SELECT count(xadd('s', fields('p', repeat('x', 1000)))) FROM generate_series(1, $1)};

# The journal grows to five times the standby's memory.
for my $entries (20000, 20000, (2000) x 6)
{
	answer($writer, $append =~ s/\$1/$entries/r);
	wait_for { answer($writer, $checkpointed) eq 't' } 'a checkpoint after stream.fold_size';
	next if $entries > 2000;
	replay($primary, $standby);
	is(answer($reader, q{SELECT count(*) FROM xrevrange('s', count => 10)}), 10, 'a read works');
}
like(answer($writer, 'SELECT held_by FROM folds'), qr/snapshot/, 'the report keeps the journal');
is(answer($reader, 'SELECT promotable FROM standby'), 't', 'the standby stays promotable');
is(answer($report, 'SELECT 1'), 1, 'and the report goes on');
$_->quit for $report, $writer, $reader;

done_testing();
