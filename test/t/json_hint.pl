# An operator or function of jsonb on fields fails with a hint that names the cast.  Other
# errors keep the server's hint.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;

my $node = stream_node('main');

$node->safe_psql('postgres', 'CREATE ROLE app; CREATE TYPE streamfields_2 AS (n int)');

sub error_of
{
	my (undef, undef, $error) = $node->psql('postgres',
		"SET ROLE app; SET search_path = public; SELECT $_[0] FROM stream.xrange('carts')");

	return $error;
}

like(error_of($_), qr/^HINT: .* fields::jsonb/m, "$_ names the cast")
  for q{fields @? '$.a'}, q{fields @@ '$.a > 1'::jsonpath}, q{fields ? 'a'}, q{fields ?| '{a}'},
  q{fields ?& '{a}'}, q{fields - 'a'}, q{fields #- '{a}'}, q{fields <@ '{}'},
  q{'{}'::jsonb @> fields}, q{fields = '{}'::jsonb}, q{fields['a']}, q{jsonb_pretty(fields)},
  q{jsonb_path_query(fields, '$.a')}, q{pg_catalog.jsonb_each(fields)};

like(error_of($_), qr/\A(?!.*fields::jsonb).*ERROR: .* does not exist/s, "$_ does not")
  for q{stream.xadd(1, fields)}, q{'{}'::json @> '{}'}, q{ARRAY[fields] - 1},
  q{NULL::streamfields_2 - 1}, q{jsonb_pretty(id)};

done_testing();
