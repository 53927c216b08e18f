# A statement that drains two queues through a function, while the server takes more appends than
# it remembers.
package LongCaller;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use StreamTest;

our @EXPORT_OK = qw(long_caller_setup long_caller);

# drain counts the jobs, and drain_quietly returns void.  The lock stands for a long job.
sub long_caller_setup
{
	my ($node) = @_;

	$node->safe_psql(
		'postgres', q{
		CREATE TABLE tenant AS SELECT unnest('{ann,bob}'::text[]) AS name;
		CREATE FUNCTION drain(queue text) RETURNS int LANGUAGE plpgsql AS $$
		DECLARE job record; n int = 0;
		BEGIN
			FOR job IN SELECT * FROM stream.xconsume(queue, 'g', 'w', count => 100) LOOP
				PERFORM pg_advisory_xact_lock(1);
				n = n + 1;
			END LOOP;
			RETURN n;
		END $$;
		CREATE FUNCTION drain_quietly(queue text) RETURNS void LANGUAGE plpgsql
			AS 'BEGIN PERFORM drain(queue); END'});
	return;
}

# Each tenant has a job.  During ann's, bob gets a second, together with the change.  Returns the
# statement's output and errors.  The appends take few transactions, as those of bulk producers do.
sub long_caller
{
	my ($node, $statement, $change) = @_;
	my $shop = $node->background_psql('postgres');

	$shop->query_safe(
		q{SET search_path = public, stream;
		  SELECT xdrop(name), xgroup_declare(name, 'g'), xadd(name, fields('n', 1)) FROM tenant;
		  SELECT pg_advisory_lock(1)});
	my $worker = background($node, $statement);
	wait_for { $shop->query_safe('SELECT count(*) FROM pg_locks WHERE NOT granted') } 'the job';
	$shop->query_safe("BEGIN; SELECT xadd('bob', fields('n', 2)); $change; COMMIT");
	$shop->query_safe(
		q{DO $$ BEGIN FOR i IN 1..670 LOOP
			PERFORM xadd('clicks' || n, '{"n": 1}') FROM generate_series(1, 100) n;
			COMMIT;
		  END LOOP; END $$});
	$shop->quit;
	return join '', $worker->();
}

1;
