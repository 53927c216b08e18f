-- The other init scripts may have created the extension only in another database.
SET client_min_messages = warning;
CREATE EXTENSION IF NOT EXISTS stream;
