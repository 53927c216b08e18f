# A consuming call that another extension makes, outside any plan, acknowledges its whole result.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;

my $library = compile_library('other_extension');
my $node = stream_node('main', conf => "search_path = 'public, stream'\n");
my $left = q{SELECT waiting, active, retrying FROM queues};

for my $function (qw(call_now call_in_hook))
{
	$node->safe_psql('postgres',
		"CREATE FUNCTION $function(text) RETURNS void LANGUAGE C AS '$library'");
	for my $read (q{xconsume('s', 'g', 'c', count => 3)},
		q{xreadgroup('s', 'g', 'c', count => 3, noack => true)})
	{
		my $call = "SELECT $function(\$\$SELECT FROM $read\$\$)";

		$node->safe_psql('postgres', q{
			SELECT xdrop('s'); SELECT xgroup_declare('s', 'g');
			SELECT xadd('s', fields('n', n), n || '-0') FROM generate_series(1, 5) n});
		like(($node->psql('postgres', $call))[2], qr/NOTICE:  3 rows$/, "$function: $read");
		is($node->safe_psql('postgres', $left), '2|0|0', 'they are acknowledged');
		is($node->safe_psql('postgres', q{SELECT id FROM xconsume('s', 'g', 'c', 100)}), "4-0\n5-0",
			'and not delivered again');
	}
}

done_testing();
