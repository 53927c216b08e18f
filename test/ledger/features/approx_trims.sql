-- An approximate trim in a transaction whose own entries lie among those of other producers.
-- Only the one admin session trims, so the length that it reads afterwards is its own doing.

CREATE PROCEDURE log_lines(count int) LANGUAGE sql AS $$
	SELECT xadd_many('approx', array_fill(fields('line', 1), ARRAY[count]))
$$;
CALL log_lines(150);

CREATE PROCEDURE log_and_trim() LANGUAGE plpgsql AS $$
BEGIN
	CALL log_lines(upto(250));
	PERFORM pg_sleep(random() / 20);
	PERFORM xtrim('approx', 150, approx => true);
	ASSERT xlen('approx') >= 150, 'an approximate trim went below its limit';
END $$;

INSERT INTO action VALUES
	('producer', 2, 'CALL log_lines(upto(150))', 'transaction'),
	('admin', 1, 'CALL log_and_trim()', 'autocommit');
