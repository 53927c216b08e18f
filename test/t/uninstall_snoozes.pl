# tools/uninstall.sql archives each job once, even if its snooze ends during the copy.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('snoozes');

sub sql { return $node->safe_psql('postgres', $_[0]) }

sql(slurp_file("$ENV{STREAM_TREE}/tools/uninstall.sql"));

# The copy calls this function for each row.  At the first job, it lets a snooze end.
sql(<<'SQL');
ALTER FUNCTION stream_archive.sortable RENAME TO padded;
CREATE FUNCTION snoozed() RETURNS bigint LANGUAGE sql
	AS $$ SELECT count(*) FROM stream.xjobs_range('mail', 'send', 'delayed') $$;
CREATE FUNCTION stream_archive.sortable(id text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
	before bigint;
BEGIN
	IF to_regclass('stream_archive.jobs') IS NOT NULL AND
		current_setting('test.waited', true) IS NULL THEN
		SET test.waited = on;
		before := snoozed();
		WHILE before > 1 AND snoozed() = before LOOP END LOOP;
	END IF;
	RETURN stream_archive.padded(id);
END $$;
SQL

# A snooze ends every 50 ms, for a minute.  The scheduled job shares the id of a waiting one.
sql(<<'SQL');
SELECT stream.xqueue('mail', 'send', '{"maxage": null}');
SELECT count(stream.xadd('mail', stream.pack_json(jsonb_build_object('n', n)),
	id => '0-' || n))
FROM generate_series(1, 1210) n;
SELECT stream.xschedule('mail', '{"n": 0}', '2999-01-01');
SELECT count(stream.xnack('mail', 'send', 'SILENT', id,
	delay => ((fields->>'n')::int - 1) * interval '50ms'))
FROM stream.xreadgroup('mail', 'send', 'w', count => 1200);
CALL stream.fence();
CALL stream_archive.uninstall();
SQL
is(sql(q{SELECT count(*), count(DISTINCT fields->>'n') FROM stream_archive.jobs}),
	'1211|1211', 'each job has one row');

done_testing();
