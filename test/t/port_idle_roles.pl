# With more roles than backends, idle blocked readers cause no logins.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RedisPort;
use StreamTest;
use Test::More;

bound_wakeups();

my ($primary, $port) = port_node('primary', streaming => 1, conf => q{
	search_path = 'public, stream'
	stream.redis_backends = 2
	log_connections = on
	log_min_messages = debug1});
my @roles = map { "tenant$_" } 1 .. 4;

for my $role (@roles)
{
	port_role($primary, $role);
	$primary->safe_psql('postgres', qq{SET ROLE $role; SELECT xadd('$role', '{"n": 0}')});
}

sub logged { return scalar(() = slurp_file($_[0]->logfile) =~ /$_[1]/g) }
sub exchanges { return logged($_[0], qr/DEBUG:  Redis exchange/) }
sub logins { return logged($_[0], qr/connection authorized: user=tenant/) }

# Waits for so many checks, and returns the number of logins meanwhile.
sub watch_checks
{
	my ($node, $checks) = @_;
	my ($exchanges, $logins) = (exchanges($node), logins($node));

	wait_for { exchanges($node) >= $exchanges + $checks } "$checks checks";
	return logins($node) - $logins;
}

# Parks a reader of each role, and watches the checks of their roles.
sub park_and_watch
{
	my ($node, $node_port) = @_;
	my %readers = map { $_ => RedisPort->login($node_port, $_) } @roles;
	my $watcher = RedisPort->login($node_port);
	my $parked = 0;

	for my $role (@roles)
	{
		$readers{$role}->send(qw(XREAD BLOCK 0 STREAMS), $role, '$');
		$parked++;
		wait_for { $watcher->info('parked_clients') == $parked } "the reader of $role";
	}

	# The watcher's backend may first have to make room.
	watch_checks($node, 2);
	cmp_ok(watch_checks($node, 4), '<=', 1, $node->name . ': checks take no backends from others');
	return %readers;
}

my %readers = park_and_watch($primary, $port);

# A reload makes all checks fall due together.  The backend of another login then leaves room for
# one of them, after it has been idle for a while.
my $before = logins($primary);
$primary->reload;
wait_for { logins($primary) >= $before + @roles } 'new logins of all roles';
wait_for { watch_checks($primary, 5) == 0 } 'checks without logins';
RedisPort->login($port)->info('parked_clients');
watch_checks($primary, 1);
cmp_ok(watch_checks($primary, 7), '<=', 1, 'checks that are due together take only free backends');

$primary->safe_psql('postgres', q{
	ALTER ROLE tenant1 NOLOGIN;
	SELECT xadd('tenant' || n, '{"n": 1}') FROM generate_series(1, 4) n});
is($readers{tenant1}->reply, '', 'a role that is no longer admitted gets no entry');
like($readers{$_}->reply, qr/$_/, "$_ gets its entry") for @roles[ 1 .. 3 ];
$primary->safe_psql('postgres', 'ALTER ROLE tenant1 LOGIN');

# On a standby, the checks also make the streams catch up.
my $standby = PostgreSQL::Test::Cluster->new('standby');

$primary->backup('base');
$port = PostgreSQL::Test::Cluster::get_free_port();
$standby->init_from_backup($primary, 'base', has_streaming => 1);
$standby->append_conf('postgresql.conf', "stream.redis_port = $port");
$standby->start;
$primary->wait_for_catchup($standby);
wait_port($port);
%readers = park_and_watch($standby, $port);
for my $role (@roles)
{
	$primary->safe_psql('postgres', qq{SELECT xadd('$role', '{"n": 2}')});
	like($readers{$role}->reply, qr/$role/, "$role gets its entry on the standby");
}

done_testing();
