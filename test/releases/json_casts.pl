# The update to 0.15.0 changes what the casts to json and jsonb return.  It refuses indexes that
# hold their results, and names the other objects that have such a cast.
use strict;
use warnings FATAL => 'all';

use ServerCopy;
use StreamTest;
use Test::More;

my $copy = ServerCopy->new;
$copy->install('0.14.0');

my $node = stream_node('main', install_path => $copy->install_path, extension => 0);

sub query { return $node->safe_psql('postgres', "SET search_path = public, stream; $_[0]") }
sub update { return ($node->psql('postgres', 'ALTER EXTENSION stream UPDATE'))[2] }

query(<<'SQL');
	CREATE EXTENSION stream;
	CREATE DOMAIN message AS streamfields;
	CREATE TABLE kept(f streamfields, m message, t text);
	INSERT INTO kept VALUES (pack_json('{"n": 1}'), pack_json('{"n": 1}'), '{}');

	CREATE INDEX by_jsonb ON kept USING gin ((f::jsonb));
	CREATE INDEX by_json ON kept ((f::json->>'n'));
	CREATE INDEX by_domain ON kept (t) WHERE m::jsonb ? 'n';
	CREATE INDEX by_result ON kept ((coalesce(f, pack_json('{}'))::jsonb));
	CREATE TABLE parted(f streamfields) PARTITION BY LIST ((f::jsonb->>'n'));

	CREATE INDEX as_text ON kept ((f::text::jsonb), (f::text::json->>'n'));
	CREATE INDEX unrelated ON kept (((f->>'n')::jsonb), (t::jsonb), unpack_json(f));

	CREATE VIEW typed AS SELECT f::jsonb AS "{a" FROM kept;
	CREATE VIEW strings AS SELECT f::text::jsonb AS "}a" FROM kept;
	ALTER TABLE kept ADD CONSTRAINT has_n CHECK (f::json->'n' IS NOT NULL),
		ADD n jsonb GENERATED ALWAYS AS (f::jsonb->'n') STORED;
SQL
$node->stop;
$copy->install;
$node->start;

my $casts = q{SELECT f::json->'n', f::jsonb->'n' FROM kept};
like(($node->psql('postgres', $casts))[2], qr/is too old/,
	'until the update, no cast contradicts its index');

my ($refused) = update() =~ /ERROR: .*\nDETAIL: .* which changes (.*)\.$/m;
is( $refused,
	join(', ', map({ "index public.by_$_" } qw(domain json jsonb result)), 'table public.parted'),
	'the update refuses indexes and partition keys with a cast');

query('DROP INDEX by_jsonb, by_json, by_domain, by_result; DROP TABLE parted');
my ($named) = update() =~ /^DETAIL:  These objects have such a cast: (.*)\.$/m;
is( $named,
	'constraint has_n on table public.kept, default value for column n of table public.kept, '
	  . 'rule _RETURN on view public.typed',
	'it names the other objects');
is(query($casts), '1|1', 'afterwards the casts keep types');

done_testing();
