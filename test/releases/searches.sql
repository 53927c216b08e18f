-- Objects of 0.8.0 that have stored results of @>, and at the end some that have not.
CREATE EXTENSION stream;
CREATE FUNCTION is_paid(f streamfields) RETURNS boolean IMMUTABLE RETURN f @> '{"paid": true}';
CREATE TABLE archive(
    f streamfields CONSTRAINT not_void CHECK (NOT f @> '{"void": true}'),
    paid boolean GENERATED ALWAYS AS (f @> '{"paid": true}') STORED);
INSERT INTO archive VALUES ('{"n": 1, "paid": true}');
CREATE INDEX by_operator ON archive ((f->>'n')) WHERE f @> '{"paid": true}';
CREATE INDEX by_function ON archive ((f->>'n')) WHERE is_paid(f);
CREATE TABLE parted(f streamfields) PARTITION BY LIST ((f @> '{"paid": true}'));

CREATE INDEX by_jsonb ON archive ((f->>'n')) WHERE unpack_json(f) @> '{"paid": true}';
CREATE VIEW paid AS SELECT f FROM archive WHERE f @> '{"paid": true}';
