# Who can use each procedure and each command of the Redis port on another role's stream.
#
# Unlike the functions of sql/privileges_catalog.sql, they commit.  The server lists them, so a new
# one fails until it has a line in test/data/privileges.txt.
use strict;
use warnings FATAL => 'all';

use List::Util qw(any uniq);
use NodeTest qw(ask);
use PostgreSQL::Test::Utils;
use RedisPort;
use StreamTest;
use Test::More;

my ($node, $port) = port_node('main',
	conf => "search_path = 'public, stream'\nstream.max_handlers = 1\nstream.fold_age = 0");
my $psql = $node->background_psql('postgres', on_error_stop => 0);

# Role pN has the privileges whose bits are set in N.
my ($MONITOR, $OWNER) = (16, 31);
my @masks = (0 .. $MONITOR, $OWNER);

sub privileges
{
	my ($mask) = @_;
	my %special = (0 => 'anyone', $MONITOR => 'pg_monitor', $OWNER => 'owner');

	return $special{$mask} // join ',',
	  (qw(SELECT INSERT UPDATE DELETE))[ grep { $mask & 1 << $_ } 0 .. 3 ];
}

# The sets of privileges that include no other of these sets.
sub least_of
{
	my (@sets) = @_;
	my $includes = sub { my ($mask) = @_; any { $_ != $mask && ($_ & $mask) == $_ } @sets };

	return join ' or ', map { privileges($_) } grep { !$includes->($_) } @sets;
}

my $grants = join ', ', map { "xgrant('vault', '" . privileges($_) . "', 'p$_')" } 1 .. 15;

ask($node, join '', map { "CREATE ROLE p$_ LOGIN PASSWORD 'secret' IN ROLE app;" } @masks);
ask($node, qq{
	GRANT pg_monitor TO p$MONITOR;
	GRANT EXECUTE ON PROCEDURE compact, erase TO app;
	CREATE FUNCTION handle(job job) RETURNS void LANGUAGE sql AS '';
	CREATE PROCEDURE set_up() LANGUAGE plpgsql AS \$\$ BEGIN
		PERFORM xdrop('vault'), xdrop('other');
		PERFORM xadd('vault', '{"v": "SECRET"}', n || '-0') FROM generate_series(1, 3) n;
		PERFORM xgroup_declare('vault', 'g', '{"retry": "1 day"}');
		PERFORM xexpireat('vault', '2100-01-01'), xowner('vault', 'p$OWNER'), $grants;
		COMMIT;
		PERFORM xreadgroup('vault', 'g', 'c', count => 2);
		PERFORM xnack('vault', 'g', 'FAIL', '2-0', delay => '1 day', reason => 'SECRET');
	END \$\$;
	CALL set_up();
	CREATE VIEW vault_view AS SELECT * FROM xrange('vault');
	GRANT SELECT ON vault_view TO app});

# This handler's error quotes its job.
ask($node, q{
	CREATE FUNCTION fail(job job) RETURNS void LANGUAGE plpgsql AS
		$$ BEGIN RAISE '%', job.fields; END $$;
	SELECT xgroup_declare('vault2', 'g', '{"backoff": ["1 day"]}');
	SELECT xgrant('vault2', 'SELECT', 'p1');
	SELECT xadd('vault2', '{"v": "SECRET"}'), xhandle('vault2', 'g', 'fail')});
wait_for { ask($node, 'SELECT error FROM handlers') =~ /attempt/ } 'the handler to fail';

my %clients = map { $_ => RedisPort->login($port, "p$_") } @masks;
my ($payload) = $clients{$OWNER}->call(qw(DUMP vault)) =~ /^\$\d+\r\n(.*)\r\n\z/s;

sub stream_state
{
	return join '', map { $clients{$OWNER}->call(split ' ') } 'XINFO STREAM vault FULL',
	  'PEXPIRETIME vault', 'EXISTS other';
}

# Returns the call's error code, which is empty on success, and all its output.
sub attempt
{
	my ($mask, $call) = @_;

	if ($call =~ /^(CALL|TABLE) /)
	{
		my $out = $psql->query("SET ROLE p$mask; $call;\n\\echo :SQLSTATE\nRESET ROLE");
		my $code = substr($out, -5);

		$out .= $psql->{stderr};
		$psql->{stderr} = '';
		return ($code eq '00000' ? '' : $code, $out);
	}
	my $reply = $clients{$mask}->call(map { $_ eq 'PAYLOAD' ? $payload : $_ } split ' ', $call);

	return ($reply =~ /^-(\w+)/ ? $1 : '', $reply);
}

my $state = stream_state();

# The least privileges with which the call succeeds, shows something, or changes the stream.
sub outcome
{
	my ($call) = @_;
	my (%who, %errors);

	for my $mask (@masks)
	{
		my ($error, $out) = attempt($mask, $call);

		$errors{$error} = 1;
		push @{ $who{runs} }, $mask if $error eq '';
		push @{ $who{name} }, $mask if $call !~ /vault/ && $out =~ /vault/;
		push @{ $who{contents} }, $mask if $out =~ /SECRET/;
		next if stream_state() eq $state;
		push @{ $who{changes} }, $mask;
		$psql->query_safe('CALL set_up()');
		$state = stream_state();
	}
	my @found = grep { $who{$_} } qw(runs changes name contents);

	return join(' ', 'refused:', sort keys %errors) if !@found;
	return join('; ', map { "$_: " . least_of(@{ $who{$_} }) } @found);
}

my %listed;

for (grep { /^\w/ } split /\n/, slurp_file("$ENV{STREAM_TREE}/test/data/privileges.txt"))
{
	my ($call, $expected) = split /\s+=> /;
	my ($command, $subcommand) = ($call =~ /[\w-]+/g, '');

	$listed{ lc $_ } = 1 for $command, "$command|$subcommand";
	is(outcome($call), $expected, $call);
}

# These concern only the connection or the server.  port_login.pl tests redis_serve.
my $no_keys = qr/\|help$ | ^call\|redis_serve$ | ^(auth | client | command | config | discard
	| echo | exec | hello | multi | ping | quit | reset | role | select | time | unwatch)\b/x;
my @procedures = split /\n/, ask($node, q{
	SELECT 'call|' || proname FROM pg_proc
	WHERE pronamespace = 'stream'::regnamespace AND prokind = 'p'});
my @commands = uniq $clients{0}->call('COMMAND') =~ /^\*10\r\n\$\d+\r\n(\S+)\r\n:/mg;

ok((any { $_ eq 'xinfo|stream' } @commands), 'the port lists its commands and subcommands');
is(join(' ', grep { !$listed{$_} && !/$no_keys/ } @procedures, @commands), '', 'all were tried');

$psql->quit;
done_testing();
