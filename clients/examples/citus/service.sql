-- A multi-tenant service on Citus.  Each order enqueues a job on its own node, in its own
-- transaction, and a handler on that node bills it exactly once.  See docs/scaling.md#citus.
--
-- Run it with psql as a superuser on the coordinator, after the nodes have been registered with
-- citus_set_coordinator_host and citus_add_node.
\set ON_ERROR_STOP on

CREATE EXTENSION IF NOT EXISTS stream;    -- Citus creates it on every node
ALTER DATABASE :"DBNAME" SET citus.enable_unsafe_triggers = on;
SET citus.enable_unsafe_triggers = on;

CREATE TABLE orders(tenant int, n bigint, amount numeric, PRIMARY KEY (tenant, n));
CREATE TABLE bill(id bigint GENERATED ALWAYS AS IDENTITY, tenant int, n bigint, amount numeric,
	PRIMARY KEY (tenant, id));
SELECT create_distributed_table('orders', 'tenant');
SELECT create_distributed_table('bill', 'tenant', colocate_with => 'orders');

-- Write INSERT ... SELECT, not VALUES.  If the tenant's shard has moved to another node, Citus then
-- uses two-phase commit.  With VALUES, UPDATE or DELETE it does not, so a crash can repeat the job.
CREATE FUNCTION make_bill(job stream.job) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	INSERT INTO bill(tenant, n, amount)
	SELECT (job.fields->>'tenant')::int, (job.fields->>'n')::bigint,
		(job.fields->>'amount')::numeric;
END $$;

-- run_command_on_all_nodes returns a node's error as a row, which is easy to miss.
CREATE FUNCTION on_all_nodes(command text) RETURNS TABLE(node int, result text)
LANGUAGE plpgsql AS $$
DECLARE
	ok boolean;
BEGIN
	FOR node, ok, result IN SELECT * FROM run_command_on_all_nodes(command) LOOP
		IF NOT ok THEN
			RAISE 'node %: %', node, result;
		END IF;
		RETURN NEXT;
	END LOOP;
END $$;

-- Call it at every start, and after citus_add_node, before any shard moves to the new node.
CREATE PROCEDURE declare_queues() LANGUAGE plpgsql AS $body$
BEGIN
	PERFORM on_all_nodes($$SELECT stream.xqueue('orders', 'billing', '{"order_key": "tenant"}')$$);
	PERFORM on_all_nodes($$SELECT stream.xhandle('orders', 'billing', 'make_bill')$$);
END $body$;
CALL declare_queues();

-- Create the trigger after distributing the table, and name the stream.
CREATE TRIGGER enqueue AFTER INSERT ON orders
	FOR EACH ROW EXECUTE FUNCTION stream.xcapture('orders');

CREATE VIEW all_health AS
	SELECT node, h.*
	FROM on_all_nodes('SELECT json_agg(h) FROM stream.health h'),
		json_populate_recordset(NULL::stream.health, nullif(result, '')::json) h;
