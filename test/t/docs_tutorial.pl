# docs/tutorial.md from top to bottom, once in each language, as the ordinary owner of a database.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;
use Workers qw(install_clients start_program output end_program);

my $dir = install_clients();
my $node = stream_node('tutorial');

$node->safe_psql('postgres', 'CREATE ROLE app LOGIN; GRANT INSERT ON stream.streams TO app');

# Saves the program under a heading, and starts it in the database of its language.
sub start
{
	my ($heading, $name, $language) = @_;
	my $file = $name . ($language eq 'js' ? '.mjs' : '.py');

	append_to_file("$dir/$file", recipe($heading, $language));
	return start_program(
		{ PGHOST => $node->host, PGPORT => $node->port, PGDATABASE => $language, PGUSER => 'app' },
		$file);
}

for my $language (qw(js python))
{
	my $ask = sub { $node->safe_psql($language, "SET ROLE app;\n$_[0]") };
	my $charges = 'SELECT * FROM charge ORDER BY customer';
	my ($health, $find) = recipe('Find the dead job', 'psql');

	$node->safe_psql('template1', "CREATE DATABASE $language TEMPLATE postgres OWNER app");
	$ask->(recipe('Declare the queue', 'sql'));

	my $producer = start('Add jobs', 'add', $language);
	is(end_program($producer), 0, "$language: the jobs are added") or diag(output($producer));

	my $worker = start('Start a worker', 'cashier', $language);
	wait_for { $ask->($find) } 'the dead job';
	like($ask->($find), qr/^\{[^|]*"Bob"[^|]*\}\|.*charge_cents_check/s,
		"$language: the dead job has its payload and error");
	is($ask->($health), 'charges|warning|dead jobs', "$language: the queue reports it");
	is($ask->($charges), 'Ada|1250', "$language: the other one is done");

	$ask->(recipe('Correct it', 'psql'));
	wait_for { $ask->($charges) =~ /Bob/ } 'the corrected job';
	is($ask->($charges), "Ada|1250\nBob|500", "$language: each customer is charged once");
	is($ask->('SELECT waiting + active + retrying + dead FROM stream.queues'),
		0, "$language: no job is left");
	is($ask->($health), 'charges|ok|', "$language: the queue is healthy again");
	end_program($worker, 'TERM');
}

done_testing();
