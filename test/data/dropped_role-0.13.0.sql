-- pg_dump of version 0.13.0, without comments, settings and empty tables.  Role 17122 was dropped.
SELECT pg_catalog.set_config('search_path', '', false);
CREATE SCHEMA stream;
ALTER SCHEMA stream OWNER TO postgres;
CREATE EXTENSION IF NOT EXISTS stream WITH SCHEMA stream;
COPY stream.catalog (id, name, owner, node_max_bytes, node_max_entries) FROM stdin;
1	orders	postgres	4096	100
\.
COPY stream.default_privilege (owner, grantee, privileges) FROM stdin;
17122	app	SELECT
\.
COPY stream.journal_dump (num, piece_set, piece, crc, bytes, journal) FROM stdin;
\N	0	1	\N	\\x	0
1	0	0	-2008446890	\\x010100000001000000000000000101000000010000000000000000000000000000002400000001240000000a00f30100000005f300000000050101816e02000102010001000101010401ff	0
2	0	0	-427783014	\\x0101000000010000000000000000	0
\N	0	-1	\N	\\x	0
\N	0	-5	\N	\\x	0
\N	0	-6	\N	\\x	0
\.
COPY stream.privilege (stream_id, grantee, privileges) FROM stdin;
1	17122	SELECT, INSERT, UPDATE, DELETE
\.
COPY stream.state (stream_id, piece, crc, bytes) FROM stdin;
-1	1	0	\\x
-3	0	-512314046	\\x000307410cd5082a
\.
SELECT pg_catalog.setval('stream.delay_id', 1, false);
