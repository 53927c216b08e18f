-- Objects of an application of 0.2.0 that need a repair after the update, and some that do not.
CREATE EXTENSION stream;

CREATE TABLE inbox (f streamfields, "odd (name)" streamfields, j jsonb, t text);
CREATE UNIQUE INDEX by_key ON inbox ((f #>> '{key}'));
CREATE UNIQUE INDEX by_text ON inbox ((f ->> 'key'), (t::json #>> '{a,b}'));
CREATE UNIQUE INDEX by_member ON inbox (((f -> 'key')::text));
CREATE UNIQUE INDEX by_path ON inbox (("odd (name)" #>> '{a,b}'));
CREATE UNIQUE INDEX by_cast ON inbox ((j::streamfields ->> 'key'));

CREATE TABLE stream_log AS SELECT now() AS at, * FROM streams;
CREATE TABLE group_log AS TABLE groups;
CREATE TABLE delayed_log AS SELECT now() AS at, * FROM delayed;
CREATE TABLE activity_log AS SELECT now() AS at, * FROM activity;
CREATE TABLE consumer_log AS SELECT now() AS at, * FROM consumers;

CREATE FUNCTION use_objects() RETURNS bigint LANGUAGE sql AS $$
    INSERT INTO inbox(f) VALUES ('{"key": "a"}'), ('{"key": "a"}')
    ON CONFLICT ((f #>> '{key}')) DO NOTHING;
    INSERT INTO inbox(f) VALUES ('{"key": "a"}') ON CONFLICT (((f -> 'key')::text)) DO NOTHING;
    INSERT INTO inbox("odd (name)") VALUES ('{"a": "1"}')
    ON CONFLICT (("odd (name)" #>> '{a,b}')) DO NOTHING;
    INSERT INTO inbox(j) VALUES ('{"key": "a"}') ON CONFLICT ((j::streamfields ->> 'key')) DO NOTHING;
    INSERT INTO stream_log SELECT now(), * FROM streams;
    INSERT INTO group_log TABLE groups;
    INSERT INTO delayed_log SELECT now(), * FROM delayed;
    INSERT INTO activity_log SELECT now(), * FROM activity;
    INSERT INTO consumer_log SELECT now(), * FROM consumers;
    SELECT count(*) FROM inbox $$;
SELECT use_objects();
TRUNCATE inbox;
