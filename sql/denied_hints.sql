-- The hint of a denied stream names the privileges that the call needs.
\pset format unaligned
\pset tuples_only on
SET search_path = public, stream;
CREATE ROLE regress_denied;
SELECT FROM xgroup_declare('denied', 'g'), xadd_json('denied', '{}', delay => '1 day');

SET ROLE regress_denied;
SELECT FROM xrange('denied');
SELECT FROM xadd_json('denied', '{}');
SELECT FROM xreadgroup('denied', 'g', 'c');
SELECT xdrop('denied');
RESET ROLE;

SELECT FROM xgrant('denied', 'SELECT, UPDATE', 'regress_denied');
SET ROLE regress_denied;
SELECT count(*) FROM xreadgroup('denied', 'g', 'c');
DELETE FROM delayed WHERE stream = 'denied';
RESET ROLE;

SELECT xdrop('denied');
DROP ROLE regress_denied;
