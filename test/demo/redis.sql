\echo '-- A Redis client logs in as a PostgreSQL role and has its privileges.'
CREATE ROLE pager LOGIN PASSWORD :'password';
GRANT EXECUTE ON PROCEDURE stream.redis_serve TO pager;
SELECT stream.xgrant('quakes', 'SELECT, UPDATE', 'pager'), stream.xgroup_create('quakes', 'pagers', '$');

\echo '-- The row and the entry commit together.'
INSERT INTO quake (id, at, mag, place)
VALUES (stream.xadd('quakes', stream.fields('mag', 6.4, 'place', 'off the coast')), now(), 6.4, 'off the coast');
