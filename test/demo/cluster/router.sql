CREATE EXTENSION stream;
CREATE EXTENSION postgres_fdw;

CREATE SERVER shard0 FOREIGN DATA WRAPPER postgres_fdw
	OPTIONS (host :'host0', dbname 'quakes', extensions 'stream', batch_size '1000');
CREATE SERVER shard1 FOREIGN DATA WRAPPER postgres_fdw
	OPTIONS (host :'host1', dbname 'quakes', extensions 'stream', batch_size '1000');
CREATE USER MAPPING FOR CURRENT_USER SERVER shard0;
CREATE USER MAPPING FOR CURRENT_USER SERVER shard1;

CREATE TABLE quakes (id stream.streamid, n int, region text, mag numeric, place text)
	PARTITION BY HASH (region);
CREATE FOREIGN TABLE quakes0 PARTITION OF quakes FOR VALUES WITH (MODULUS 2, REMAINDER 0)
	SERVER shard0 OPTIONS (table_name 'quakes');
CREATE FOREIGN TABLE quakes1 PARTITION OF quakes FOR VALUES WITH (MODULUS 2, REMAINDER 1)
	SERVER shard1 OPTIONS (table_name 'quakes');

CREATE SCHEMA shard0;
CREATE SCHEMA shard1;
IMPORT FOREIGN SCHEMA stream LIMIT TO (groups) FROM SERVER shard0 INTO shard0;
IMPORT FOREIGN SCHEMA stream LIMIT TO (groups) FROM SERVER shard1 INTO shard1;
CREATE VIEW all_groups AS
	SELECT 0 AS shard, * FROM shard0.groups UNION ALL SELECT 1, * FROM shard1.groups;
