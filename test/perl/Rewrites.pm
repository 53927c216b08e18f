# Rewriting the extension's tables so that they look empty to older snapshots, as pg_squeeze does.
package Rewrites;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use NodeTest;

our @EXPORT = qw(rewrite_schema);

# Creates the procedure rewrite(table), and lets the role app declare handlers.
sub rewrite_schema
{
	my ($node) = @_;

	return ask($node, q{
		GRANT CREATE ON SCHEMA public TO app;
		GRANT EXECUTE ON FUNCTION xhandle TO app;
		CREATE ACCESS METHOD heap2 TYPE TABLE HANDLER heap_tableam_handler;
		CREATE PROCEDURE rewrite(target regclass) LANGUAGE plpgsql AS $$
		BEGIN
			EXECUTE format('ALTER TABLE %s SET ACCESS METHOD heap2', target);
			EXECUTE format('ALTER TABLE %s SET ACCESS METHOD heap', target);
		END $$});
}

1;
