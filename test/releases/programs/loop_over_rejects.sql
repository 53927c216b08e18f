-- A writing WITH stores every job.  The loop over it only logs the first three rejects.
CREATE TABLE booked(amount int);
CREATE TABLE rejected(amount int);
SELECT FROM stream.xgroup_declare('payments', 'g');
SELECT count(stream.xadd('payments', stream.fields('amount', n))) FROM generate_series(-1, 4) n;
CREATE FUNCTION book() RETURNS void LANGUAGE plpgsql AS $$
DECLARE r record; logged int := 0;
BEGIN
    FOR r IN
        WITH job AS (
            SELECT (fields->>'amount')::int AS amount
            FROM stream.xconsume('payments', 'g', 'w', count => 10)),
        good AS (INSERT INTO booked SELECT amount FROM job WHERE amount > 0),
        bad AS (INSERT INTO rejected SELECT amount FROM job WHERE amount <= 0)
        SELECT amount FROM job WHERE amount <= 0
    LOOP
        RAISE NOTICE 'rejected %', r.amount;
        logged := logged + 1;
        EXIT WHEN logged = 3;
    END LOOP;
END $$;
SELECT FROM book();
SELECT (SELECT count(*) FROM booked), (SELECT count(*) FROM rejected);
SELECT acked FROM stream.groups WHERE stream = 'payments';
