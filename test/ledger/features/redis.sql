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

GRANT EXECUTE ON PROCEDURE stream.redis_serve TO redis_user;
SELECT xgrant('redis', 'UPDATE', 'redis_user'), xgrant('redis.relayed', 'INSERT', 'redis_user');

INSERT INTO client VALUES ('redis', 'consume', 2, 10);
INSERT INTO action VALUES
	('producer', 2, $$CALL produce('redis', 20)$$),
	('consumer', 1, $$CALL consume('redis', 'relay', 100, key => 'redis.relayed')$$);
INSERT INTO action (client, weight, statement, mode) VALUES
	('redis', 2, 'relay', 'redis'), ('redis', 2, 'work', 'redis'), ('redis', 1, 'reclaim', 'redis');
