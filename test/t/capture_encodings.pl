# xcapture and casts of JSON with escapes that the database's encoding may be unable to represent.
use strict;
use warnings FATAL => 'all';

use FindBin;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main', extension => 0);
my $random_json = slurp_file("$FindBin::RealBin/../../sql/jsonb_direct.sql");

# The types under which e with an acute accent, the euro sign, an emoji and "A" arrive.
my %types = (
	UTF8 => 'array array array array',
	LATIN1 => 'array string string array',
	EUC_JP => 'array string string array',
	SQL_ASCII => 'string string string array');

for my $encoding (sort keys %types)
{
	my $db = lc($encoding);

	$node->safe_psql('postgres',
		"CREATE DATABASE $db TEMPLATE template0 ENCODING $encoding LOCALE 'C'");
	my (undef, $out, $error) = $node->psql($db, <<'SQL');
CREATE EXTENSION stream;
CREATE TABLE doc(n serial, body json);
CREATE TRIGGER capture AFTER INSERT OR UPDATE OR DELETE ON doc
	FOR EACH ROW EXECUTE FUNCTION stream.xcapture('docs', 'json', 'old');
INSERT INTO doc(body) VALUES ('["\u00e9"]'), ('["\u20ac"]'), ('["\ud83d\ude00"]'), ('["\u0041"]');
UPDATE doc SET body = body;
SELECT string_agg(jsonb_typeof(change->'body'), ' ' ORDER BY n),
	bool_and(change->'body' = change->'tg_old'->'body'),
	bool_and(change->>'body' = body::text OR jsonb_typeof(change->'body') = 'array')
FROM stream.xrange('docs'), stream.unpack_json(fields) change
	JOIN doc ON n = (change->>'n')::int
WHERE change->>'tg_op' = 'UPDATE';
DELETE FROM doc;
SELECT count(stream.unpack_json(fields)) FROM stream.xrange('docs');
SQL
	is("$out$error", "$types{$encoding}|t|t\n12", "$encoding: all changes are captured");

	is($node->safe_psql($db, <<'SQL'), "$types{$encoding}|$types{$encoding}", "$encoding: casts");
SELECT string_agg(json_typeof(f::json->'body'), ' ' ORDER BY n),
	string_agg(jsonb_typeof(f::jsonb->'body'), ' ' ORDER BY n)
FROM unnest(ARRAY['["\u00e9"]', '["\u20ac"]', '["\ud83d\ude00"]', '["\u0041"]'])
	WITH ORDINALITY doc(body, n), stream.fields('body', body, '$json', '{}') f;
SQL
	is($node->safe_psql($db, $random_json) =~ s/^\s+//r,
		"invalid|t\nvalid|t", "$encoding: random JSON converts as in the server");
}

done_testing();
