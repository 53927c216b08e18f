-- Redis clients on the port, in redis_clients.py, consume what SQL transactions add.

-- A relay moves each job to another stream and acknowledges it in one MULTI.  SQL consumers
-- record the jobs from there, so a MULTI that is not atomic loses or repeats some.
CALL subscribe('redis', 'relay');
SELECT xgroup_create('redis.relayed', 'relay', mkstream => true);

-- Many relays at once, whose blocks also deliver.  Now and then an open SQL transaction has locked
-- their queue, and that of two producers.  The role redis_impatient then gets TRYAGAIN.
CALL subscribe('blocks', 'relay');
SELECT xgroup_create('blocks.relayed', 'relay', mkstream => true), xdeclare('blocks.tickets');
CREATE PROCEDURE lock_blocks(whole_stream boolean) LANGUAGE sql AS $$
	SELECT xdeclare('blocks.tickets', jsonb_build_object('maxlen', 1000000 + upto(1000000)));
	SELECT xdeclare('blocks',
		jsonb_build_object('maxlen', 1000000 + upto(1000000))) WHERE whole_stream;
	SELECT xgroup_declare('blocks', 'relay',
		jsonb_build_object('max_deliveries', 1000 + upto(1000))) WHERE NOT whole_stream;
$$;
CREATE VIEW covered.redis_blocks AS SELECT FROM outcome WHERE queue = 'blocks';

-- Workers record a job and acknowledge it afterwards, so they must recognize a redelivery.
CALL subscribe('redis', 'workers');
CREATE TABLE redis_done (job bigint PRIMARY KEY);
CREATE PROCEDURE settle_once(id streamid, f streamfields) LANGUAGE sql AS $$
	WITH new AS (
		INSERT INTO redis_done VALUES ((f->>'job')::bigint) ON CONFLICT DO NOTHING RETURNING job)
	SELECT settle('redis', 'workers', 'done', id, f) FROM new
$$;

-- A crowd of clients, some of them slow, shares transactions.  They work like the above, and add
-- entries with unique tickets.  A kill may take a reply, but not an entry that has had one.
SELECT xdeclare('redis.crowd');
CREATE TABLE redis_answered (id streamid, ticket text);
CREATE TABLE redis_refused (ticket text);
CREATE VIEW redis_added AS
	SELECT id, fields->>'ticket' AS ticket
	FROM unnest('{redis.crowd,blocks.tickets}'::text[]) key, xrange(key);
CREATE VIEW covered.redis_crowd AS SELECT FROM redis_answered;
CREATE VIEW covered.redis_tryagain AS SELECT FROM redis_refused;
CREATE VIEW checks."an answered XADD has added its client's entry" AS
	TABLE redis_answered EXCEPT TABLE redis_added;
CREATE VIEW checks."no XADD has run twice" AS
	SELECT ticket FROM redis_added GROUP BY 1 HAVING count(*) > 1;
CREATE VIEW checks."an XADD that got TRYAGAIN has added nothing" AS
	TABLE redis_refused INTERSECT SELECT ticket FROM redis_added;

-- Reads from "$".  The ids are explicit, so their time does not tell which entries are new.
SELECT xdeclare('redis.tail');
CREATE TABLE redis_tailed (added streamid, got streamid);
CREATE VIEW covered.redis_tail AS SELECT FROM redis_tailed;
CREATE VIEW checks."XREAD from $ gets the first entry after its arrival" AS
	SELECT * FROM redis_tailed WHERE got <> added;

-- SCAN in small pages.  Between them, streams come and go on both sides of the cursor.
CREATE PROCEDURE create_or_drop(key text) LANGUAGE plpgsql AS $$
BEGIN
	IF NOT xdrop(key) THEN
		PERFORM xdeclare(key), xgrant(key, 'SELECT', 'redis_user');
	END IF;
END $$;
SELECT format('CALL create_or_drop(%L)', 'scanned:' || n) FROM generate_series(1, 12) n \gexec
CREATE TABLE redis_scan (lasting text[], returned text[], changes int);
CREATE VIEW covered.redis_scan AS
	SELECT FROM redis_scan WHERE changes > 1 AND cardinality(lasting) > 1;
CREATE VIEW checks."SCAN returns every stream that exists throughout" AS
	SELECT * FROM redis_scan WHERE NOT lasting <@ returned;

-- SQL transactions and Redis clients of two roles add to three streams.  One is read in pages.  The
-- others are drained by blocks that read them and then trim or delete them.  Only redis_user
-- creates the deleted one again, so that all keep their privileges.
SELECT xdeclare(key), xowner(key, 'redis_user')
FROM unnest('{redis.paged,redis.buffer}'::text[]) key;
CREATE TABLE redis_buffered (ticket text);
CREATE PROCEDURE spool_ticket(ticket text) LANGUAGE sql SECURITY DEFINER AS $$
	SELECT xadd('redis.spool', fields('ticket', ticket));
	INSERT INTO redis_buffered VALUES (ticket);
$$;
ALTER PROCEDURE spool_ticket OWNER TO redis_user;
GRANT INSERT ON redis_buffered TO redis_user;
CREATE PROCEDURE share_ticket(ticket text) LANGUAGE sql AS $$
	SELECT xadd('redis.buffer', fields('ticket', ticket)),
		xadd('redis.paged', fields('ticket', ticket));
	INSERT INTO redis_buffered VALUES (ticket);
$$;
CREATE TABLE redis_paged (id streamid PRIMARY KEY);
CREATE VIEW covered.redis_paged AS SELECT FROM redis_paged;
CREATE VIEW checks."a pager skips no entry" AS
	SELECT id FROM xrange('redis.paged') WHERE id <= (SELECT max(id) FROM redis_paged)
	EXCEPT TABLE redis_paged;

-- A kill can take the reply of a block.  So the clients also compare what they read and trimmed.
CREATE TABLE redis_draining (attempt text PRIMARY KEY);
CREATE TABLE redis_drained (ticket text, key text);
CREATE VIEW covered.redis_drained AS SELECT FROM redis_drained WHERE key = 'redis.buffer';
CREATE VIEW covered.redis_deleted AS SELECT FROM redis_drained WHERE key = 'redis.spool';
CREATE VIEW redis_tickets AS
	SELECT ticket FROM redis_drained UNION ALL
	SELECT fields->>'ticket' FROM unnest('{redis.buffer,redis.spool}'::text[]) key, xrange(key);
CREATE VIEW checks."an entry is drained once" AS
	SELECT ticket FROM redis_tickets GROUP BY 1 HAVING count(*) > 1;
CREATE VIEW checks."a block deletes only what it has read" AS
	SELECT * FROM (TABLE redis_buffered EXCEPT TABLE redis_tickets) lost
	WHERE NOT EXISTS (TABLE redis_draining);

-- A block of many keys adds one entry between two counts.  A stream of one entry is never empty,
-- although SQL transactions add to it.
SELECT xdeclare(key), xowner(key, 'redis_user'), xadd(key, fields('n', '0'))
FROM unnest('{redis.wide,redis.capped}'::text[]) key;
CREATE TABLE redis_counted (growth int);
CREATE TABLE redis_capped (shown int);
CREATE VIEW covered.redis_counted AS SELECT FROM redis_counted;
CREATE VIEW covered.redis_capped AS SELECT FROM redis_capped;
CREATE VIEW checks."a block of many keys is isolated" AS
	SELECT * FROM redis_counted WHERE growth <> 1;
CREATE VIEW checks."a capped stream shows an entry" AS SELECT * FROM redis_capped WHERE shown <> 1;

-- Side keys.  Two roles compete for a lock.  Its holder enters its name here until the release.
CREATE TABLE redis_lock AS SELECT NULL::text AS holder, 0 AS entered, 0 AS intruded;
CREATE PROCEDURE enter_lock(who text) LANGUAGE sql AS $$
	UPDATE redis_lock
	SET holder = who, entered = entered + 1, intruded = intruded + (coalesce(holder, who) <> who)::int
$$;
CREATE VIEW covered.redis_lock AS SELECT FROM redis_lock WHERE entered > 0;
CREATE VIEW checks."a lock has one holder at a time" AS SELECT * FROM redis_lock WHERE intruded > 0;

-- Keys that SET has given a time of expiry, an hour ahead or behind.
CREATE TABLE redis_dated (option text, ahead boolean, found boolean);
CREATE VIEW covered.redis_dated AS SELECT FROM redis_dated HAVING count(DISTINCT ahead) = 2;
CREATE VIEW checks."a key exists until its EXAT or PXAT" AS
	SELECT * FROM redis_dated WHERE found <> ahead;

-- A kill can take the reply of a ZPOPMIN, so each unfinished attempt excuses one member.
CREATE TABLE redis_scheduled (member text);
CREATE TABLE redis_popping (attempt text PRIMARY KEY);
CREATE TABLE redis_popped (member text);
CREATE VIEW covered.redis_popped AS SELECT FROM redis_popped;
CREATE VIEW redis_members AS
	SELECT member FROM redis_popped
	UNION ALL SELECT encode(member, 'escape') FROM stream.redis_keys WHERE score IS NOT NULL;
CREATE VIEW checks."a member of a sorted set is popped once" AS
	SELECT member FROM redis_members GROUP BY 1 HAVING count(*) > 1;
CREATE VIEW checks."no member of a sorted set is lost" AS
	TABLE redis_scheduled EXCEPT TABLE redis_members OFFSET (SELECT count(*) FROM redis_popping);

GRANT INSERT ON stream.streams TO redis_user;
GRANT EXECUTE ON PROCEDURE stream.redis_serve TO redis_user;
SELECT xgrant('redis', 'UPDATE', 'redis_user'), xgrant('redis.relayed', 'INSERT', 'redis_user');
SELECT xgrant('blocks', 'UPDATE', 'redis_user'), xgrant('blocks.relayed', 'INSERT', 'redis_user');
SELECT xgrant(key, 'INSERT', 'redis_user') FROM unnest('{redis.crowd,blocks.tickets}'::text[]) key;
SELECT xgrant(key, 'SELECT', 'redis_user') FROM unnest('{redis,redis.tail}'::text[]) key;

INSERT INTO client VALUES ('redis', 'consume', 2, 10), ('redis_crowd', 'produce', 1, 300),
	('redis_side', 'produce', 2, 50), ('redis_blocks', 'consume', 1, 600),
	('redis_reader', 'produce', 1, 700), ('redis_sharing', 'produce', 2, 60),
	('redis_pager', 'produce', 1, 60);
INSERT INTO action VALUES
	('redis_sharing', 3, 'CALL share_ticket(gen_random_uuid()::text)'),
	('producer', 1, 'CALL share_ticket(gen_random_uuid()::text)'),
	('redis_sharing', 3, 'CALL spool_ticket(gen_random_uuid()::text)'),
	('producer', 1, $$SELECT xadd('redis.capped', fields('n', '1'))$$),
	('producer', 2, $$CALL produce('redis', 20)$$),
	('consumer', 1, $$CALL consume('redis', 'relay', 100, key => 'redis.relayed')$$),
	('producer', 1, $$SELECT xadd('blocks', f) FROM new_jobs('blocks', batch('blocks', 30, 60)) f$$),
	('consumer', 1, $$CALL consume('blocks', 'relay', 100, key => 'blocks.relayed')$$);
INSERT INTO action (client, weight, statement, mode) VALUES
	('redis', 2, 'relay', 'redis'), ('redis', 2, 'work', 'redis'), ('redis', 1, 'reclaim', 'redis'),
	('redis_crowd', 1, 'crowd_add', 'redis'), ('redis_crowd', 1, 'crowd_work', 'redis'),
	('redis_side', 3, 'hold_lock', 'redis'), ('redis_side', 1, 'schedule', 'redis'),
	('redis_side', 3, 'pop', 'redis'), ('redis_side', 1, 'set_until', 'redis'),
	('redis_blocks', 1, 'relay_together', 'redis'), ('redis_blocks', 1, 'relay_under_lock', 'redis'),
	('redis_sharing', 2, 'share', 'redis'), ('redis_sharing', 2, 'drain', 'redis'),
	('redis_sharing', 1, 'spool', 'redis'), ('redis_sharing', 1, 'count_widely', 'redis'),
	('redis_sharing', 1, 'cap', 'redis'),
	('redis_pager', 2, 'page', 'redis'), ('redis_pager', 1, 'drain_by_del', 'redis'),
	('redis_reader', 1, 'read_from_end', 'redis'), ('redis_reader', 1, 'scan', 'redis');
