-- A captured table whose triggers change it too, and a rollup that consumers keep from its stream.

SELECT xgroup_create('stock', 'totals', mkstream => true);

CREATE SEQUENCE stock_version;
CREATE TABLE stock (id int PRIMARY KEY, depot int, units int, version bigint,
	supplier text DEFAULT 'secret');
CREATE TABLE stock_delta (depot int, units int);

-- An insert replaces the row that has its key.
CREATE FUNCTION before_stock() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
	IF TG_OP = 'INSERT' THEN
		DELETE FROM stock WHERE id = NEW.id;
	END IF;
	NEW.version = nextval('stock_version');
	RETURN NEW;
END $$;

CREATE FUNCTION after_stock() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
	UPDATE stock SET units = units + 1, depot = upto(5) WHERE id / 10 = NEW.id / 10 AND id % 3 = 0;
	IF upto(4) = 1 THEN
		RAISE 'undo';
	END IF;
	RETURN NULL;
EXCEPTION WHEN raise_exception THEN
	RETURN NULL;
END $$;

CREATE TRIGGER a BEFORE INSERT OR UPDATE ON stock FOR EACH ROW EXECUTE FUNCTION before_stock();
CREATE TRIGGER b AFTER INSERT ON stock FOR EACH ROW EXECUTE FUNCTION after_stock();
CREATE TRIGGER c AFTER INSERT OR UPDATE OR DELETE ON stock FOR EACH ROW
	EXECUTE FUNCTION xcapture('stock', 'json', 'old', 'columns=id,depot,units,version');

-- A transaction writes only ranges of ten ids that no other holds, so it waits for none.
CREATE PROCEDURE restock(first int) LANGUAGE sql AS $$
	INSERT INTO stock SELECT first + upto(10) - 1, upto(5), upto(100)
	FROM generate_series(1, batch('stock', 3))
	WHERE pg_try_advisory_xact_lock('stock'::regclass::int, first)
$$;

-- The row that an entry takes away, and the one that it adds.
CREATE FUNCTION stock_sides(e jsonb) RETURNS TABLE (sign int, r stock) LANGUAGE sql AS $$
	SELECT sign, jsonb_populate_record(NULL::stock, r) FROM (VALUES
		(-1, CASE e->>'tg_op' WHEN 'DELETE' THEN e ELSE e->'tg_old' END),
		(1, CASE WHEN e->>'tg_op' <> 'DELETE' THEN e END)) s (sign, r)
	WHERE r IS NOT NULL
$$;

CREATE PROCEDURE total_stock() LANGUAGE plpgsql AS $$
DECLARE
	e record;
BEGIN
	FOR e IN SELECT * FROM xconsume('stock', 'totals', me(), upto(200)) LOOP
		INSERT INTO stock_delta
		SELECT (r).depot, sign * (r).units FROM stock_sides(unpack_json(e.fields));
	END LOOP;
END $$;

INSERT INTO action VALUES
	('producer', 1, 'CALL restock(10 * upto(20))', 'transaction', '{23505}'),
	('consumer', 1, 'CALL total_stock()', 'transaction', '{}');

CREATE VIEW covered.captured_changes_are_rolled_up AS SELECT FROM stock_delta WHERE units < 0;

CREATE VIEW drained.the_rollup_equals_the_captured_table AS
	SELECT depot FROM (SELECT depot, units FROM stock UNION ALL SELECT depot, -units FROM stock_delta) u
	GROUP BY depot HAVING sum(units) <> 0;

CREATE VIEW checks.an_excluded_column_is_not_captured AS
	SELECT id FROM xrange('stock') WHERE fields::text ~ 'supplier|secret';

-- For each key, a version is added, the same is taken away, and so on.
CREATE VIEW checks.captured_changes_are_in_order AS
	SELECT * FROM (
		SELECT id, sign, (r).version, lag(sign, 1, -1) OVER w AS last_sign,
			lag((r).version) OVER w AS last_version
		FROM xrange('stock'), stock_sides(unpack_json(fields))
		WINDOW w AS (PARTITION BY (r).id ORDER BY id, sign)) s
	WHERE sign = last_sign OR (sign = -1 AND version <> last_version);

-- The concatenation keeps the last search from skipping entries.
CREATE VIEW checks.a_search_for_two_values_finds_all_changes AS
	SELECT id FROM (
		SELECT id FROM xrange('stock') WHERE fields->>'tg_op' = 'UPDATE' AND fields->>'units' = '7'
		UNION ALL
		SELECT id FROM xrange('stock') WHERE fields->>'units' = '7' AND fields->>'tg_op' = 'UPDATE'
		UNION ALL
		SELECT id FROM xrange('stock')
		WHERE concat(fields->>'tg_op', fields->>'units') = 'UPDATE7') s
	GROUP BY id HAVING count(*) <> 3;
