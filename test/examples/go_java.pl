# The Go and Java programs of clients/examples, which install.sh has compiled, as an ordinary role.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;
use Workers qw(owned_database start_command output end_program);

# JDBC has no Unix sockets.
my $node = stream_node('go_java', conf => "listen_addresses = '127.0.0.1'");
my $server = 'postgresql://127.0.0.1:' . $node->port;
my $built = $ENV{STREAM_EXAMPLES};
my @java = (qw(java -XX:TieredStopAtLevel=1 -cp), "/usr/share/java/postgresql.jar:$built");

for my $language (qw(go java))
{
	my $url = "$server/$language?user=app";
	my $start = sub {
		my ($name, @arguments) = @_;

		return start_command({}, "$language-$name",
			$language eq 'go' ? ("$built/bin/$name", $url) : (@java, ucfirst $name, "jdbc:$url"),
			@arguments);
	};
	my $query = sub { $node->safe_psql($language, $_[0], extra_params => [qw(-U app)]) };
	my $await = sub {
		my ($condition) = @_;

		wait_for { $query->("SELECT $condition") eq 't' } "$language: $condition";
	};
	my $sessions = q{FROM pg_stat_activity WHERE datname = current_database() AND client_port > 0};

	# Adds orders, and keeps the worker in their handlers until the code has run.
	my $during_jobs = sub {
		my ($first, $last, $code) = @_;

		$query->(qq{BEGIN; LOCK bill; PREPARE TRANSACTION 'gate';
			SELECT stream.xadd_json('orders', json_build_object('amount', n)::text)
			FROM generate_series($first, $last) n});
		$await->("count(*) = least(4, $last - $first + 1) $sessions AND wait_event = 'relation'");
		$code->();
		$query->(q{ROLLBACK PREPARED 'gate'});
	};

	owned_database($node, $language);
	$query->((recipe('Without a library', 'sql'))[0]);
	$query->(q{SELECT stream.xgroup_declare('orders', 'billing', '{"backoff": ["10ms"]}')});

	my $worker = $start->('worker');
	$await->("count(*) = 4 $sessions AND wait_event_type = 'Extension'");

	# JDBC prepares a statement on the server from its fifth use on.
	my $producer = $start->('producer', '{"amount": "much"}', '{"customer": "Bob"}',
		('{"customer": "Ada", "amount": 0.123456789012345678}') x 6);
	is(end_program($producer), 0, "$language: xadd_json takes a string") or die output($producer);
	$await->(q{count(*) = 6 AND stream.xlen('orders-dead') = 2 FROM bill});
	is($query->('SELECT DISTINCT customer, amount, worker FROM bill; TRUNCATE bill'),
		"Ada|0.123456789012345678|$language", "$language: a waiting worker bills exact amounts");
	like($query->(q{SELECT error FROM stream.xjobs('orders', 'billing', 'dead')}),
		qr/much/, "$language: a dead job has its error");
	is(scalar(() = output($worker) =~ /job \d+-\d+: /g), 20, "$language: after ten attempts");
	unlike(output($worker), qr/reconnecting/, "$language: which cost no connection");

	$during_jobs->(1, 500, sub { $node->stop('immediate'); $node->start });
	$await->('count(*) >= 500 FROM bill');
	$during_jobs->(501, 999, sub { end_program($worker, 'KILL') });
	$worker = $start->('worker');
	$await->('count(*) >= 999 FROM bill');
	$during_jobs->(1000, 1000,
		sub { $worker->{run}->signal('TERM'); $await->("count(*) = 1 $sessions") });

	# The JVM's exit code names the signal.
	is(end_program($worker), $language eq 'go' ? 0 : 143 << 8, "$language: exits after SIGTERM");
	is($query->('SELECT count(*), count(DISTINCT amount) FROM bill'),
		'1000|1000', "$language: one bill per order across a server crash, a kill and a shutdown");
}

done_testing();
