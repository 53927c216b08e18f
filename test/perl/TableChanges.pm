# Random changes to the captured table item, from nested triggers, cascades and savepoints.
#
# Each row version has its own number.  The stream "typed" has JSON and old rows; "plain" does not.
package TableChanges;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use IPC::Run ();
use PostgreSQL::Test::Utils;

our @EXPORT_OK = qw(changes_conf prepare_changes create_item start_changes);

my ($sessions, $keys) = (3, 16);

sub changes_conf { return "search_path = 'public, stream'\ndeadlock_timeout = 10ms\n" }

# Creates the role app, and all that item needs.
sub prepare_changes
{
	my ($node) = @_;

	$node->safe_psql('postgres', qq{
		CREATE ROLE app LOGIN;
		GRANT CREATE ON SCHEMA public TO app;
		GRANT INSERT ON streams TO app;
		SET ROLE app;
		CREATE SEQUENCE versions;
		CREATE TABLE shelf(id int PRIMARY KEY);
		CREATE TABLE bin(id int PRIMARY KEY, shelf int REFERENCES shelf ON DELETE CASCADE);
		CREATE FUNCTION pick(n int) RETURNS int RETURN floor(random() * n);
		CREATE PROCEDURE restock() LANGUAGE sql AS \$\$
			INSERT INTO shelf SELECT generate_series(0, 3) ON CONFLICT DO NOTHING;
			INSERT INTO bin SELECT n, n % 4 FROM generate_series(0, 7) n ON CONFLICT DO NOTHING;
		\$\$;
		CALL restock();

		-- Sometimes changes the row with this key, or another, and sometimes takes that back.
		CREATE FUNCTION interfere(near int) RETURNS int LANGUAGE plpgsql AS \$\$
		DECLARE
			k int = CASE WHEN pick(3) > 0 THEN near ELSE pick($keys) END;
		BEGIN
			IF pick(2 + pg_trigger_depth()) > 0 OR pg_trigger_depth() > 3 THEN
				RETURN near;
			END IF;
			BEGIN
				CASE pick(10)
					WHEN 0, 1, 2 THEN UPDATE item SET bin = bin WHERE id IN (k, k + 1);
					WHEN 3, 4 THEN DELETE FROM item WHERE id = k;
					WHEN 5, 6, 7 THEN INSERT INTO item VALUES (k, pick(8), pick(4));
					WHEN 8 THEN UPDATE item SET id = pick($keys) WHERE id = k;
					ELSE DELETE FROM bin WHERE id = k % 8; CALL restock();
				END CASE;
				IF pick(6) = 0 THEN
					RAISE 'undo';
				END IF;
			EXCEPTION WHEN raise_exception OR integrity_constraint_violation
				OR triggered_data_change_violation THEN
			END;
			RETURN near;
		END \$\$;
		CREATE FUNCTION interfering() RETURNS trigger LANGUAGE plpgsql AS \$\$
		BEGIN
			PERFORM interfere(coalesce(NEW.id, OLD.id, 0));
			RETURN coalesce(NEW, OLD);
		END \$\$;
		CREATE FUNCTION number() RETURNS trigger LANGUAGE plpgsql AS \$\$
		BEGIN
			NEW.version = nextval('versions');
			RETURN NEW;
		END \$\$;
		CREATE TRIGGER "A" AFTER DELETE ON bin FOR EACH ROW EXECUTE FUNCTION interfering();
		CREATE TRIGGER z AFTER DELETE ON shelf FOR EACH ROW EXECUTE FUNCTION interfering()});
	return;
}

sub create_item
{
	my ($node, $partitioned) = @_;
	my $on_change = 'INSERT OR UPDATE OR DELETE ON item FOR EACH ROW EXECUTE FUNCTION';
	my $partitions = join('', map {
		"CREATE TABLE item_$_ PARTITION OF item FOR VALUES WITH (MODULUS 2, REMAINDER $_);"
	} 0, 1);

	$node->safe_psql('postgres', qq{
		SET ROLE app;
		CREATE TABLE item(id int PRIMARY KEY, bin int REFERENCES bin ON DELETE CASCADE,
			home int REFERENCES shelf ON DELETE SET NULL, version bigint)
		@{[ $partitioned ? "PARTITION BY HASH (id); $partitions" : ';' ]}
		CREATE TRIGGER early BEFORE $on_change interfering();
		CREATE TRIGGER number BEFORE INSERT OR UPDATE ON item
			FOR EACH ROW EXECUTE FUNCTION number();
		CREATE TRIGGER a AFTER $on_change interfering();
		CREATE TRIGGER m AFTER $on_change xcapture('typed', 'json', 'old');
		CREATE TRIGGER n AFTER $on_change interfering();
		CREATE TRIGGER o AFTER $on_change xcapture('plain');
		-- The server cannot fire a deferred event for a row that BEFORE TRUNCATE has inserted.
		CREATE CONSTRAINT TRIGGER late AFTER INSERT ON item INITIALLY DEFERRED
			FOR EACH ROW WHEN (pg_trigger_depth() = 0) EXECUTE FUNCTION interfering();
		CREATE TRIGGER early_all BEFORE UPDATE OR TRUNCATE ON item EXECUTE FUNCTION interfering();
		CREATE TRIGGER a_all AFTER DELETE OR TRUNCATE ON item EXECUTE FUNCTION interfering();
		CREATE TRIGGER m_all AFTER TRUNCATE ON item EXECUTE FUNCTION xcapture('typed', 'json');
		CREATE TRIGGER o_all AFTER TRUNCATE ON item EXECUTE FUNCTION xcapture('plain')});
	return;
}

sub statement
{
	my ($low, $other) = map { int(rand($keys)) } 1, 2;
	my $range = "generate_series($low, $low + 2) n";
	my $where = "WHERE id BETWEEN $low AND $low + 2";
	my @choices = (
		"INSERT INTO item SELECT n, n % 8, pick(4) FROM $range ON CONFLICT DO NOTHING
			RETURNING interfere(id);",
		"INSERT INTO item SELECT n, n % 8 FROM $range ON CONFLICT (id) DO UPDATE SET home = 1;",
		"INSERT INTO item VALUES ($low, 0), ($low, 1);",
		"UPDATE item SET home = interfere(id + 5) % 4 $where RETURNING interfere(id);",
		"UPDATE item SET id = $other WHERE id = $low;",
		"DELETE FROM item $where RETURNING interfere(id);",
		"WITH d AS (DELETE FROM item $where RETURNING *) INSERT INTO item TABLE d;",
		"WITH u AS (UPDATE item SET home = 2 $where) SELECT interfere($other);",
		"DELETE FROM shelf WHERE id IN ($low % 4, $other % 4) \\; CALL restock();",
		"MERGE INTO item USING $range ON id = n
			WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT VALUES (n, 2);",
		"COPY item(id, bin) FROM STDIN;\n$low\t1\n$other\t2\n\\.");

	return rand(40) < 1 ? 'TRUNCATE item;' : $choices[ rand(@choices) ];
}

sub script_file
{
	my ($rounds) = @_;
	my $file = PostgreSQL::Test::Utils::tempdir() . '/script.sql';
	my $script = "\\set VERBOSITY sqlstate\nSELECT setseed(@{[ rand() ]});\n";

	for (1 .. $rounds)
	{
		my @lines = rand(3) < 2 ? statement() : (
			'BEGIN;', 'SAVEPOINT s;', statement(),
			rand(2) < 1 ? 'ROLLBACK TO s;' : 'RELEASE s;',
			statement() =~ s/^COPY.*//sr, 'COMMIT;');

		$script .= join("\n", @lines, '');
	}
	append_to_file($file, $script);
	return $file;
}

# Starts the sessions.  The result waits for their end, and returns their unexpected messages.
sub start_changes
{
	my ($node, $rounds) = @_;
	my $dir = PostgreSQL::Test::Utils::tempdir();
	my @runs = map {
		IPC::Run::start([ 'psql', '-Xq', '-U', 'app', '-f', '-', '-d', $node->connstr('postgres') ],
			'<', script_file($rounds), '>', '/dev/null', '2>', "$dir/$_")
	} 1 .. $sessions;

	# Constraints, deadlocks, rows that a trigger has changed first, TRUNCATE with deferred events.
	return sub {
		$_->finish for @runs;
		return grep { !/ERROR:  (2350[35]|21000|27000|25P02|40P01|40001|0A000|55006)$/ }
		  map { split(/\n/, slurp_file("$dir/$_")) } 1 .. $sessions;
	};
}

1;
