-- Redis clients on the port, in redis_clients.py, consume what SQL transactions add.

-- A relay moves each job to another stream and acknowledges it in one MULTI.  SQL consumers
-- record the jobs from there, so a MULTI that is not atomic loses or repeats some.
CALL subscribe('redis', 'relay');
SELECT xgroup_create('redis.relayed', 'relay', mkstream => true);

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
SELECT xcreate('redis.crowd');
CREATE TABLE redis_answered (id streamid, ticket text);
CREATE VIEW covered.redis_crowd AS SELECT FROM redis_answered;
CREATE VIEW checks."an answered XADD has added its client's entry" AS
	SELECT * FROM redis_answered EXCEPT SELECT id, fields->>'ticket' FROM xrange('redis.crowd');
CREATE VIEW checks."no XADD has run twice" AS
	SELECT fields->>'ticket' FROM xrange('redis.crowd') GROUP BY 1 HAVING count(*) > 1;

-- Side keys.  The holder of a lock enters its name here, and removes it before the release.
CREATE TABLE redis_lock AS SELECT NULL::text AS holder, 0 AS entered, 0 AS intruded;
CREATE PROCEDURE enter_lock(who text) LANGUAGE sql AS $$
	UPDATE redis_lock
	SET holder = who, entered = entered + 1, intruded = intruded + (coalesce(holder, who) <> who)::int
$$;
CREATE VIEW covered.redis_lock AS SELECT FROM redis_lock WHERE entered > 0;
CREATE VIEW checks."a lock has one holder at a time" AS SELECT * FROM redis_lock WHERE intruded > 0;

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
SELECT xgrant('redis.crowd', 'INSERT', 'redis_user');

INSERT INTO client VALUES ('redis', 'consume', 2, 10), ('redis_crowd', 'produce', 1, 300),
	('redis_side', 'produce', 2, 50);
INSERT INTO action VALUES
	('producer', 2, $$CALL produce('redis', 20)$$),
	('consumer', 1, $$CALL consume('redis', 'relay', 100, key => 'redis.relayed')$$);
INSERT INTO action (client, weight, statement, mode) VALUES
	('redis', 2, 'relay', 'redis'), ('redis', 2, 'work', 'redis'), ('redis', 1, 'reclaim', 'redis'),
	('redis_crowd', 1, 'crowd_add', 'redis'), ('redis_crowd', 1, 'crowd_work', 'redis'),
	('redis_side', 3, 'hold_lock', 'redis'), ('redis_side', 1, 'schedule', 'redis'),
	('redis_side', 3, 'pop', 'redis');
