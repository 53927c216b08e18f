# The checks of test/t/workers_wakeups.pl, with the last release's libraries.
use strict;
use warnings FATAL => 'all';

use File::Path qw(rmtree);
use PostgreSQL::Test::Utils;
use Test::More;
use Wakeups qw(check_wakeups);
use Workers qw(install_clients);

my $app = install_clients();
my $release = (slurp_file("$ENV{STREAM_TREE}/test/releases/list") =~ /^(\d\S*)/mg)[-1];
my %installed = (
	'node' => "$app/node_modules/pg-stream-worker",
	'python/pg_stream_worker' => "$app/pg_stream_worker");

while (my ($source, $folder) = each %installed)
{
	rmtree($folder) or die "$folder is missing";
	system_or_bail('cp', '-R', "$ENV{STREAM_RELEASES}/$release/clients/$source", $folder);
}
check_wakeups();
done_testing();
