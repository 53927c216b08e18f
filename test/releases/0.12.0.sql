-- What an application of 0.12.0 adds to that of 0.11.0.
SET search_path = public, stream;

-- Objects that cast an id to text outlive the update that replaces that cast.
CREATE TABLE twelve(
    id streamid CHECK (id::text <> ''),
    spelled text GENERATED ALWAYS AS (id::text) STORED);
CREATE INDEX twelve_by_text ON twelve((id::text));
INSERT INTO twelve VALUES ('1-2'), ('10-0');
CREATE VIEW answers.twelve_texts AS
    SELECT id::text, spelled, to_regclass('public.twelve_by_text') IS NOT NULL AS indexed
    FROM twelve WHERE id::text = '1-2';
