# An error while a reader waits for somebody who changes the group: it ends what it
# should end, and nothing more.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('wait_error', conf => "log_min_messages = warning\n");
$node->safe_psql('postgres', q{
	ALTER DATABASE postgres SET search_path = public, stream;
	CREATE TABLE done(what text)});

sub sql
{
	return $node->safe_psql('postgres', $_[0]);
}

# name => [ SQLSTATE, what the reader sets before ]
my %errors = (
	'statement_timeout' => [ '57014', q{SET statement_timeout = '300 ms'} ],
	'lock_timeout' => [ '55P03', q{SET lock_timeout = '300 ms'} ],
	'cancel' => [ '57014', '' ],
	'deadlock' => [ '40P01', q{SET deadlock_timeout = '10 ms'; SELECT pg_advisory_lock(1)} ],
);

# How the reader goes on: name => [ script, what is in the table and the stream `log` at the end ].
my $off = 'SET statement_timeout = 0; SET lock_timeout = 0; SELECT pg_advisory_unlock_all();';
my $read = q{xreadgroup('KEY', 'g', 'c', block => '1 h')};
my %ways = (
	'autocommit' => [ qq{
		SELECT * FROM $read; $off
		INSERT INTO done VALUES ('after');
		SELECT xadd('log', fields('n', 'after')) IS NULL;
		ROLLBACK;
		SELECT 'alive';}, 'after' ],
	'transaction' => [ qq{
		BEGIN; INSERT INTO done VALUES ('lost'); SELECT xadd('log', fields('n', 'lost')) IS NULL;
		SELECT * FROM $read;
		COMMIT; $off
		INSERT INTO done VALUES ('after');
		SELECT xadd('log', fields('n', 'after')) IS NULL;
		SELECT 'alive';}, 'after' ],
	'savepoint' => [ qq{
		BEGIN; INSERT INTO done VALUES ('before'); SELECT xadd('log', fields('n', 'before')) IS NULL;
		SAVEPOINT a; INSERT INTO done VALUES ('lost'); SELECT xadd('log', fields('n', 'lost')) IS NULL;
		SELECT * FROM $read;
		ROLLBACK TO a; $off
		COMMIT;
		SELECT 'alive';}, 'before' ],
	'exception' => [ qq{
		DO \$\$ BEGIN
			INSERT INTO done VALUES ('before');
			PERFORM xadd('log', fields('n', 'before'));
			BEGIN
				INSERT INTO done VALUES ('lost');
				PERFORM xadd('log', fields('n', 'lost'));
				PERFORM $read;
			EXCEPTION WHEN query_canceled OR lock_not_available OR deadlock_detected THEN
				RAISE WARNING USING MESSAGE = 'caught', ERRCODE = SQLSTATE;
			END;
		END \$\$; $off
		SELECT 'alive';}, 'before' ],
);

for my $error (sort keys %errors)
{
	my ($state, $set) = @{ $errors{$error} };

	for my $way (sort keys %ways)
	{
		my ($script, $left) = @{ $ways{$way} };
		my $key = "$error $way";

		$script =~ s/KEY/$key/g;
		sql("TRUNCATE done; SELECT xdrop('log'); SELECT xgroup_create('$key', 'g', mkstream => true); SELECT xadd('$key', fields('n', 1))");
		my $admin = $node->background_psql('postgres', timeout => 60);
		$admin->query_safe("SET deadlock_timeout = '100 s'");
		$admin->query_safe('BEGIN');
		$admin->query_safe(qq{SELECT xgroup_declare('$key', 'g', '{"retry": "1 h"}')});

		# For a deadlock the other is the first to wait.
		my $gate = $node->background_psql('postgres', timeout => 60);
		$gate->query_safe('SELECT pg_advisory_lock(2)');
		my $reader = background($node, "$set;\nSELECT pg_advisory_lock(2), pg_advisory_unlock(2);\n$script", go_on => 1);
		my $waits = sub {
			my ($type, $n) = @_;
			wait_for { sql("SELECT count(*) FROM pg_locks WHERE NOT granted AND locktype = '$type'") eq $n } "$key: a wait for $type";
		};
		if ($error eq 'deadlock')
		{
			$waits->('advisory', 1);
			$admin->{stdin} .= "SELECT pg_advisory_xact_lock(1);\n";
			$admin->{run}->pump_nb;
			$waits->('advisory', 2);
		}
		$gate->quit;
		if ($error eq 'cancel')
		{
			$waits->('transactionid', 1);
			sql(q{SELECT pg_cancel_backend(pid) FROM pg_locks WHERE NOT granted AND locktype = 'transactionid'});
		}
		my ($out, $err) = $reader->();
		like($err, qr/(?:ERROR|WARNING):  $state/, "$error, $way: $state");
		like($out, qr/^alive$/m, 'the session goes on') or diag($err);
		is(sql('SELECT string_agg(what, $$ $$) FROM done'), $left, 'what is committed of a table');
		is(sql(q{SELECT string_agg(fields->>'n', ' ') FROM xrange('log')}), $left, 'and of a stream');
		$admin->quit;
	}
}

done_testing();
