-- write_mark changes with each write of its transaction, and not with reads or others' writes.

CALL subscribe('marked', 'g');
SELECT xdeclare('marked', '{"delete_acked": true}');

CREATE FUNCTION mark_after(what text, before text) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
	ASSERT write_mark() <> before, 'write_mark missed ' || what;
	RETURN write_mark();
END $$;

CREATE PROCEDURE produce_marked() LANGUAGE plpgsql AS $$
DECLARE
	mark text = write_mark();
	f streamfields = new_jobs('marked', 1);
BEGIN
	mark = mark_after('a row', mark);
	PERFORM xadd('marked', f);
	mark = mark_after('an append', mark);
	PERFORM xlen('marked'), count(fields) FROM xrange('marked', count => 20);
	PERFORM FROM xinfo_groups('marked');
	ASSERT write_mark() = mark, 'write_mark counted a read';
END $$;

CREATE PROCEDURE consume_marked() LANGUAGE plpgsql AS $$
DECLARE
	mark text = write_mark();
	ids streamid[];
	jobs streamfields[];
BEGIN
	SELECT array_agg(id), array_agg(fields) INTO ids, jobs
	FROM xreadgroup('marked', 'g', me(), count => upto(10));
	IF ids IS NULL THEN
		RETURN;
	END IF;
	mark = mark_after('a delivery', mark);
	FOR i IN 1 .. cardinality(ids) LOOP
		PERFORM settle('marked', 'g', 'done', ids[i], jobs[i]);
		mark = mark_after('a row', mark);
		PERFORM xack('marked', 'g', ids[i]);
		mark = mark_after('an acknowledgement', mark);
	END LOOP;
END $$;

INSERT INTO action VALUES
	('producer', 1, 'CALL produce_marked()'), ('consumer', 1, 'CALL consume_marked()');
