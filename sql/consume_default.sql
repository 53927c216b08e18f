-- Without a count, a read that finishes its entries takes one, since a client may use only that.
SET search_path = public, stream;
SELECT xqueue('jobs', 'g'), xqueue('more', 'g');
SELECT count(xadd(key, fields('n', n))) FROM unnest('{jobs, more}'::text[]) key, generate_series(1, 250) n;

SELECT fields FROM xconsume('jobs', 'g', 'w');
SELECT (xconsume('jobs', 'g', 'w', NULL)).fields;
SELECT fields FROM xreadgroup('jobs', 'g', 'w', noack => true);
SELECT key, fields FROM xreadgroup_many('{jobs, more}', 'g', 'w', noack => true);
SELECT key, fields FROM xreadgroup_bounded('{jobs, more}', 'g', 'w', noack => true);
SELECT fields FROM xconsume('jobs', 'g', 'w') ORDER BY id DESC LIMIT 1;

-- A direct LIMIT acts as count, and so does maxcount.
SELECT fields FROM xconsume('jobs', 'g', 'w') LIMIT 2;
SELECT fields FROM xreadgroup_many('{jobs, more}', 'g', 'w', noack => true) LIMIT 2;
SELECT fields FROM xreadgroup_many('{jobs, more}', 'g', 'w', noack => true, maxcount => 2);

-- Several calls still make a batch, of which a sort must drop nothing.
SELECT fields FROM unnest('{jobs, more}'::text[]) k, xconsume(k, 'g', 'w') ORDER BY id LIMIT 1;

-- Entries that stay pending still come in batches.
SELECT count(*) FROM xreadgroup('jobs', 'g', 'w');
SELECT stream, pending, lag FROM groups ORDER BY 1;

SELECT count(xdrop(stream)) FROM streams;
