# The statements for strictly typed drivers in docs/drivers.md: the server describes their
# parameters and results with built-in types only, and they work with such parameters.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;

my $node = stream_node('drivers');

sub ask { return $node->safe_psql('postgres', "SET search_path = public;\n$_[0]") }

# Returns the types of a statement's parameters and results that are not built in.
sub custom_types
{
	my ($statement) = @_;
	my $described = ask(
		"PREPARE call AS $statement;
		SELECT 'parameter', unnest(parameter_types) FROM pg_prepared_statements;
		$statement \\gdesc");
	my $types = join ',', $described =~ /\|(.+)$/mg;

	return ask(
		"SELECT oid::regtype FROM pg_type WHERE oid = ANY ('{$types}'::regtype[])
		AND typnamespace <> 'pg_catalog'::regnamespace ORDER BY typname");
}

is( custom_types('SELECT stream.xadd_json($1, $2)'),
	"stream.stream\nstream.streamid",
	'without casts, a parameter and the result have our types');

ask(<<'SQL');
SELECT stream.xqueue('orders', 'billing');
SELECT stream.xadd('orders', '{"n": 1}') FROM generate_series(1, 2);
SELECT id FROM stream.xreadgroup('orders', 'billing', 'me');
CREATE FUNCTION ignore_job(stream.job) RETURNS void LANGUAGE sql AS '';
SQL
my ($failed, $done) = split /\n/, ask(q{SELECT id FROM stream.xrange('orders')});

# The arguments after the stream's name, and the result.
my %calls = (
	xadd_json => [ q{'{"n": 3}'}, qr/\A\d+-\d+\z/ ],
	xconsume => [ q{'billing', 'me'}, qr/\A\d+-\d+\|\{"n": 3\}\z/ ],
	xnack => [ "'billing', '$failed'", qr/\A1\z/ ],
	xack => [ "'billing', '{$done}'", qr/\A1\z/ ],
	xrange => [ q{'yesterday'}, qr/\A3\z/ ],
	xhandle => [ q{'billing', 'ignore_job'}, qr/\A\z/ ]);

for my $statement ((recipe('Strictly typed drivers', 'text'))[0] =~ /^(SELECT .*?);/msg)
{
	my ($name) = $statement =~ /stream\.(x\w+)/;
	my ($arguments, $result) = @{ delete $calls{$name} };

	is(custom_types($statement), '', "$name has only built-in types");
	like(ask("PREPARE call AS $statement; EXECUTE call('orders', $arguments)"),
		$result, "$name works");
}
is(ask('SELECT grp FROM stream.handlers'), 'billing', 'the handler is declared');
is(join(' ', keys %calls), '', 'the page has each call');

done_testing();
