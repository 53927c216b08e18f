-- xcoalesce, xadd_once and the keys of cancelled jobs, racing with the worker of due entries.

SELECT xgroup_create('sync', 'g', mkstream => true);
CREATE TABLE synced_edit (document int, edit bigserial);
CREATE TABLE synced_job (document int, edit bigint);

-- The lock gives a document's edits the order of their commits.  Every fourth job is due at once.
CREATE PROCEDURE edit_and_sync(document int) LANGUAGE sql AS $$
	SELECT pg_advisory_xact_lock(hashtext('sync'), $1);
	WITH e AS (INSERT INTO synced_edit VALUES ($1) RETURNING edit)
	SELECT xcoalesce('sync', fields('document', $1, 'edit', edit), $1::text,
		clock_timestamp() + (upto(4) - 1) * interval '200 ms')
	FROM e;
$$;

CREATE VIEW covered.edits_share_a_job AS
	SELECT FROM synced_edit e JOIN synced_job j USING (document)
	WHERE e.edit < j.edit AND NOT EXISTS (SELECT FROM synced_job WHERE edit = e.edit) LIMIT 1;
CREATE VIEW drained.the_last_edit_is_synced AS
	SELECT document, max(edit) FROM synced_edit GROUP BY 1 EXCEPT TABLE synced_job;
CREATE VIEW checks.no_edit_is_synced_twice AS
	SELECT edit FROM synced_job GROUP BY 1 HAVING count(*) > 1;

INSERT INTO client VALUES ('editor', 'produce', 1, 30);
INSERT INTO action VALUES
	('editor', 3, 'CALL edit_and_sync(upto(2))', 'autocommit'),
	('producer', 1, 'CALL edit_and_sync(upto(2))', 'autocommit'),
	('consumer', 1, $$INSERT INTO synced_job
		SELECT (fields->>'document')::int, (fields->>'edit')::bigint
		FROM xconsume('sync', 'g', me(), count => 100)$$, 'transaction');

-- One session adds a job under a key and cancels it in turn.  Nobody consumes these, so the group is
-- paused: the last job may stay.
SELECT xdeclare('rekeyed', '{"maxlen": 100}'), xgroup_declare('rekeyed', 'g', '{"paused": true}');
CREATE TABLE rekeyed (id streamid PRIMARY KEY, cancelled boolean NOT NULL DEFAULT false);

-- If the key were still taken, the id would violate the primary key.
CREATE PROCEDURE add_or_cancel() LANGUAGE plpgsql AS $$
BEGIN
	UPDATE rekeyed SET cancelled = xcancel('rekeyed', 'g', id) = 1 WHERE NOT cancelled;
	IF NOT FOUND THEN
		INSERT INTO rekeyed VALUES (xadd_once('rekeyed', '{"n": 1}', 'the key'));
	END IF;
END $$;

CREATE VIEW covered.cancelled_keys_are_used_again AS SELECT FROM rekeyed HAVING count(*) > 2;

INSERT INTO action VALUES ('editor', 1, 'CALL add_or_cancel()', 'autocommit');

-- Several sessions add jobs under the same keys, at once or for later.
SELECT xdeclare('once');
CREATE TABLE asked_once (key text, id streamid);

CREATE PROCEDURE add_once() LANGUAGE sql AS $$
	INSERT INTO asked_once
	SELECT key, xadd_once('once', fields('key', key), key,
		clock_timestamp() + (upto(4) - 1) * interval '100 ms')
	FROM to_char(clock_timestamp(), 'HH24:MI:SS') key
$$;

CREATE VIEW covered.a_delayed_job_keeps_its_key AS
	SELECT FROM asked_once WHERE id < '1-0' GROUP BY id HAVING count(*) > 1;
CREATE VIEW drained.each_key_has_a_job AS
	SELECT key FROM asked_once EXCEPT SELECT fields->>'key' FROM xrange('once');
CREATE VIEW checks.no_key_has_two_jobs AS
	SELECT fields->>'key' FROM xrange('once') GROUP BY 1 HAVING count(*) > 1;

INSERT INTO action VALUES
	('editor', 2, 'CALL add_once()', 'autocommit'),
	('producer', 1, 'CALL add_once()', 'autocommit');
