-- CRC-32C, as the extension's tables store it.
CREATE FUNCTION checksum(data bytea) RETURNS int LANGUAGE plpgsql AS $$
DECLARE
	crc bigint := x'FFFFFFFF'::bigint;
BEGIN
	FOR i IN 0 .. length(data) - 1 LOOP
		crc := crc # get_byte(data, i);
		FOR j IN 1 .. 8 LOOP
			crc := (crc >> 1) # ((crc & 1) * x'82F63B78'::bigint);
		END LOOP;
	END LOOP;
	RETURN (~crc)::bit(32)::int;
END $$;
