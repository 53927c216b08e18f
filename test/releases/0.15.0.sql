-- What an application of 0.15.0 adds to that of 0.14.0.
SET search_path = public, stream;

-- Objects with a cast from json or to jsonb outlive the update that replaces those casts.
CREATE TABLE fifteen(
    doc json CHECK (doc::streamfields->>'n' IS NOT NULL),
    f streamfields,
    n jsonb GENERATED ALWAYS AS (f::jsonb->'n') STORED);
CREATE INDEX fifteen_by_doc ON fifteen((doc::streamfields->>'n'));
CREATE UNIQUE INDEX fifteen_by_jsonb ON fifteen((f::jsonb));
INSERT INTO fifteen VALUES ('{"n": 1, "none": null}', '{"n": 2, "none": null}');
CREATE VIEW answers.fifteen_casts AS
    SELECT doc::streamfields::text AS stored, f::jsonb AS typed, n,
        to_regclass('public.fifteen_by_doc') IS NOT NULL AND
            to_regclass('public.fifteen_by_jsonb') IS NOT NULL AS indexed
    FROM fifteen WHERE f::jsonb = '{"n": 2, "none": null}';

-- The digest of a jsonb message stays the same.
SELECT xdeclare('digested', '{"idmp_duration": "1 day"}');
CREATE VIEW answers.fifteen_digest AS
    SELECT xadd('digested', '{"zip": "10115", "note": null, "\"": null}'::jsonb, producer => 'p');
TABLE answers.fifteen_digest;
