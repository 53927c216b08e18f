-- Columns of stream.groups that also cover pending entries.

COMMENT ON COLUMN stream.groups.missed IS 'entries that were trimmed while undelivered or pending';
COMMENT ON COLUMN stream.groups.failing IS
    'entries whose delivery was rolled back or released, and that await a retry';
