-- Streams have no schema, so a table that shares its default stream with a namesake gets a warning.
CREATE ROLE regress_tenants;
GRANT USAGE ON FOREIGN SERVER stream TO regress_tenants;
CREATE SCHEMA north AUTHORIZATION regress_tenants;
CREATE SCHEMA south AUTHORIZATION regress_tenants;
CREATE FOREIGN DATA WRAPPER tenants_other;
CREATE SERVER tenants_other FOREIGN DATA WRAPPER tenants_other;
GRANT USAGE ON FOREIGN SERVER tenants_other TO regress_tenants;
SET ROLE regress_tenants;

CREATE FOREIGN TABLE north.audit(what text) SERVER stream;
CREATE FOREIGN TABLE south.audit(what text) SERVER stream;
CREATE FOREIGN TABLE north.named(what text) SERVER stream OPTIONS (stream 'named');
CREATE FOREIGN TABLE south.named(what text) SERVER stream;

-- No warning: the stream is shared on purpose, or not at all.
CREATE FOREIGN TABLE north.shared(what text) SERVER stream;
CREATE FOREIGN TABLE south.shared(what text) SERVER stream OPTIONS (stream 'shared');
CREATE FOREIGN TABLE north.apart(what text) SERVER stream OPTIONS (stream 'north.apart');
CREATE FOREIGN TABLE south.apart(what text) SERVER stream;
CREATE TABLE north.ordinary(what text);
CREATE FOREIGN TABLE south.ordinary(what text) SERVER stream;
CREATE FOREIGN TABLE north.mixed(what text) SERVER tenants_other;
CREATE FOREIGN TABLE south.mixed(what text) SERVER stream;
CREATE FOREIGN TABLE north.remote(what text) SERVER tenants_other;
CREATE FOREIGN TABLE south.remote(what text) SERVER tenants_other;

RESET ROLE;
SET client_min_messages = warning;
DROP OWNED BY regress_tenants;
DROP ROLE regress_tenants;
DROP FOREIGN DATA WRAPPER tenants_other CASCADE;
