-- Reading segment rows in SQL, by docs/internals/formats.md and without the extension's decoder.

CREATE FUNCTION is_block(data bytea) RETURNS boolean LANGUAGE sql IMMUTABLE
RETURN substr(data, 1, 4) = '\x01000cb1';

CREATE FUNCTION take_varint(data bytea, INOUT at int, OUT value numeric) LANGUAGE plpgsql AS $$
BEGIN
	value := 0;
	FOR i IN 0 .. 9 LOOP
		value := value + trunc(get_byte(data, at) % 128 * 128::numeric ^ i);
		at := at + 1;
		EXIT WHEN get_byte(data, at - 1) < 128;
	END LOOP;
END $$;

CREATE FUNCTION take_numbers(data bytea, n int, INOUT at int, OUT numbers numeric[])
LANGUAGE plpgsql AS $$
DECLARE
	bits int := get_byte(data, at);
	base numeric;
BEGIN
	SELECT * INTO at, base FROM take_varint(data, at + 1);
	numbers := ARRAY(
		SELECT (base + 9223372036854775808 + coalesce((
			SELECT sum(get_bit(data, 8 * at + i * bits + b) * (1::bigint << b)::numeric)
			FROM generate_series(0, bits - 1) b), 0) + 18446744073709551616)
			% 18446744073709551616 - 9223372036854775808
		FROM generate_series(0, n - 1) i);
	at := at + (n * bits + 7) / 8;
END $$;

CREATE FUNCTION lz4_unpacked(data bytea) RETURNS bytea LANGUAGE plpgsql AS $$
DECLARE
	result bytea := '';
	at int := 0;
	token int;
	n int;
	distance int;
BEGIN
	LOOP
		token := get_byte(data, at);
		FOREACH n IN ARRAY ARRAY[token / 16, token % 16] LOOP
			at := at + CASE WHEN distance IS NULL THEN 1 ELSE 2 END;
			WHILE n % 255 = 15 LOOP
				n := n + get_byte(data, at);
				at := at + 1;
				EXIT WHEN get_byte(data, at - 1) < 255;
			END LOOP;
			IF distance IS NULL THEN
				result := result || substr(data, at + 1, n);
				at := at + n;
				IF at = length(data) THEN
					RETURN result;
				END IF;
				distance := get_byte(data, at) + 256 * get_byte(data, at + 1);
			ELSE
				result := result || substr(decode(repeat(
					encode(substr(result, length(result) - distance + 1, n + 4), 'hex'),
					(n + 4) / distance + 1), 'hex'), 1, n + 4);
				distance := NULL;
			END IF;
		END LOOP;
	END LOOP;
END $$;

-- All that a row contains: a plain row itself; of a block the names, its whole dictionaries, and
-- the digits of its decimals.
CREATE FUNCTION contents(data bytea) RETURNS bytea LANGUAGE plpgsql AS $$
DECLARE
	nodes int;
	at int := 7;
	shapes bytea[];
	entries int;
	n int;
	kind int;
	size int;
	stored int;
	taken record;
	shape_of numeric[];
	result bytea;
BEGIN
	IF NOT is_block(data) THEN
		RETURN data;
	END IF;
	nodes := get_byte(data, 4);
	FOR f IN 1 .. get_byte(data, 5) LOOP
		ASSERT get_byte(data, at) BETWEEN 128 AND 191, 'only names that are short strings are read';
		at := at + get_byte(data, at) - 128 + 2;
	END LOOP;
	result := substr(data, 1, at);
	FOR s IN 1 .. get_byte(data, 6) LOOP
		shapes[s] := substr(data, at + 2, get_byte(data, at));
		at := at + 1 + get_byte(data, at);
	END LOOP;
	FOR i IN 1 .. 12 LOOP
		n := CASE WHEN i = 12 THEN entries WHEN i > 9 THEN entries - nodes
			WHEN i BETWEEN 4 AND 7 THEN nodes - 1 ELSE nodes END;
		SELECT * INTO at, shape_of FROM take_numbers(data, n, at);
		IF i = 2 THEN
			entries := (SELECT sum(e) FROM unnest(shape_of) e);
		END IF;
	END LOOP;
	FOR f IN 0 .. get_byte(data, 5) - 1 LOOP
		n := (SELECT count(*) FROM unnest(shape_of) s
			WHERE position(set_byte('\x00', 0, f) IN shapes[s + 1]) > 0);
		kind := get_byte(data, at);
		IF kind < 2 THEN
			taken := take_numbers(data, n, at + 2);
			at := taken.at;
			result := result || convert_to(taken.numbers::text, 'UTF8');
			CONTINUE;
		END IF;
		at := CASE kind WHEN 2 THEN (take_varint(data, at + 1)).at ELSE at + 1 END;
		SELECT * INTO at, size FROM take_varint(data, at);
		SELECT * INTO at, stored FROM take_varint(data, at);
		result := result || CASE stored WHEN size THEN substr(data, at + 1, size)
			ELSE lz4_unpacked(substr(data, at + 1, stored)) END;
		at := at + stored;
		IF kind = 2 THEN
			at := (take_varint(data, at + 1)).at + (n * get_byte(data, at) + 7) / 8;
		END IF;
	END LOOP;
	ASSERT at + 8 = length(data), 'a block ends with its padding';
	RETURN result;
END $$;
