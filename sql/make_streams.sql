-- Who may make streams is who may insert into the view stream.streams.
SET search_path = public, stream;
\set SHOW_CONTEXT never
SET client_min_messages = warning;
CREATE ROLE m_maker; CREATE ROLE m_member IN ROLE m_maker; CREATE ROLE m_stranger; CREATE ROLE m_schema;

-- no role has it by itself, and a privilege on the schema does not help
GRANT CREATE ON SCHEMA stream TO m_schema;
SET ROLE m_schema;
SELECT xadd('s', '{"a":1}');
SET ROLE m_maker;
SELECT xadd('s', '{"a":1}');
SELECT xdeclare('s');
SELECT xgroup_create('s', 'g', mkstream => true);
INSERT INTO stream.append(key, fields) VALUES ('s', '{"a":1}');
INSERT INTO stream.streams(stream) VALUES ('s');
RESET ROLE;
REVOKE CREATE ON SCHEMA stream FROM m_schema;

GRANT INSERT ON stream.streams TO m_maker;
SELECT r, has_schema_privilege(r, 'stream', 'CREATE') AS creates, has_table_privilege(r, 'stream.streams', 'INSERT') AS makes
FROM unnest('{m_maker,m_member,m_stranger}'::name[]) r;
SET ROLE m_maker;
CREATE FUNCTION stream.mine() RETURNS int LANGUAGE sql AS 'SELECT 1';
SELECT xadd('added', '{"a":1}', '1-0'), xdeclare('created'),
	xgroup_create('grouped', 'g', mkstream => true);
INSERT INTO stream.append(key, fields, id) VALUES ('appended', '{"a":1}', '1-0');
-- an INSERT makes one, too
INSERT INTO stream.streams(stream) VALUES ('inserted');
INSERT INTO stream.streams(stream) SELECT 'many' || n FROM generate_series(1, 3) n RETURNING stream;
SELECT stream, owner, length FROM stream.streams ORDER BY stream;
-- other columns must be NULL
INSERT INTO stream.streams(stream, maxlen, maxage)
VALUES ('plain', NULL, NULL), ('log1', NULL, '7 days');
INSERT INTO stream.streams(stream, publish) VALUES ('log2', true);
BEGIN;
INSERT INTO stream.streams(stream, maxlen) VALUES ('plain', NULL);
ROLLBACK;
-- the name must be new and valid
INSERT INTO stream.streams(stream) VALUES ('inserted');
INSERT INTO stream.streams(stream) VALUES (NULL);
INSERT INTO stream.streams(stream) VALUES (repeat('x', 513));
BEGIN;
INSERT INTO stream.streams(stream) VALUES ('rolled back');
SELECT xexists('rolled back');
ROLLBACK;
SELECT xexists('rolled back');
-- nothing else is changed by way of the view
UPDATE stream.streams SET stream = 'x';
DELETE FROM stream.streams;

-- members of the role have it, others do not, whatever they may do to streams that are there
SET ROLE m_member;
INSERT INTO stream.streams(stream) VALUES ('member');
RESET ROLE;
SELECT xgrant('added', 'ALL', 'm_stranger');
SET ROLE m_stranger;
SELECT xadd('added', '{"a":2}', '2-0'), xadd('missing', '{"a":1}', mkstream => false);
SELECT xadd('missing', '{"a":1}');
RESET ROLE;

-- a new owner must be one who may make streams
GRANT m_stranger TO m_maker;
SET ROLE m_maker;
SELECT xowner('added', 'm_stranger');
RESET ROLE;
GRANT INSERT ON stream.streams TO m_stranger;
SET ROLE m_maker;
SELECT xowner('added', 'm_stranger');
RESET ROLE;

REVOKE INSERT ON stream.streams FROM m_maker; REVOKE m_stranger FROM m_maker;
SET ROLE m_maker;
SELECT xadd('created', '{"a":1}', '1-0');
SELECT xdeclare('again');
RESET ROLE;
SELECT count(xdrop(stream)) FROM stream.streams;
REVOKE INSERT ON stream.streams FROM m_stranger;
DROP ROLE m_maker, m_member, m_stranger, m_schema;
