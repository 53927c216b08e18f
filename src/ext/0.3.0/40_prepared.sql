-- Prepared transactions.

-- Written during commit, so it must have no TOAST table: see 20_tables.sql.  Truncation by vacuum
-- would take a lock that blocks PREPARE TRANSACTION, and reads on a standby.
CREATE TABLE stream.prepared (
    xid bigint NOT NULL,
    piece integer NOT NULL,
    crc integer NOT NULL,
    PRIMARY KEY (xid, piece)
) USING heap WITH (vacuum_truncate = off);
ALTER TABLE stream.prepared
    ADD COLUMN bytes bytea NOT NULL,
    ALTER COLUMN bytes SET STORAGE PLAIN;
COMMENT ON TABLE stream.prepared IS 'internal: change sets of prepared transactions';
SELECT pg_catalog.pg_extension_config_dump('stream.prepared', '');

CREATE TRIGGER guard BEFORE INSERT OR UPDATE OR DELETE ON stream.prepared
    FOR EACH ROW EXECUTE FUNCTION stream.guard();
CREATE TRIGGER guard_truncate BEFORE TRUNCATE ON stream.prepared
    FOR EACH STATEMENT EXECUTE FUNCTION stream.guard();
ALTER TABLE stream.prepared ENABLE ALWAYS TRIGGER guard;
ALTER TABLE stream.prepared ENABLE ALWAYS TRIGGER guard_truncate;

CREATE OR REPLACE VIEW stream.activity AS
    SELECT a.stream, a.state, a.pid, COALESCE(s.usename, p.owner) AS usename, s.application_name,
           pg_catalog.clock_timestamp() - COALESCE(s.xact_start, p.prepared) AS xact_age,
           a.xid, a.reserved, a.min_id, a.deleting, a.trim_to, a.in_flight, a.grp, p.gid
    FROM stream.activity_rows() a
    LEFT JOIN pg_catalog.pg_stat_activity s ON s.pid OPERATOR(pg_catalog.=) a.pid
    LEFT JOIN pg_catalog.pg_prepared_xacts p ON p.transaction OPERATOR(pg_catalog.=) a.xid;
COMMENT ON COLUMN stream.activity.gid IS 'identifier of a prepared transaction';
COMMENT ON COLUMN stream.activity.state IS
    'open, committing, prepared, dropping, renaming, altering, waiting or told';
