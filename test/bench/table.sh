# Works of bench.sh on a stream as a table, beside a heap table with the same rows and
# indexes on id and time: queries a second of one session, plans made once.
#
#	table_hour		the last hour: 3000 rows
#	table_newest	the newest five
#	table_join		100 ids of another table

TABLE_ROWS=${TABLE_ROWS:-500000}

table_fill()
{
	[ "$(sql -c "SELECT to_regclass('quakes') IS NOT NULL")" = f ] || return 0
	sql <<END >/dev/null
SELECT count(stream.xadd('quakes', stream.fields('mag', round((n::bigint * 7919 % 91)::numeric / 10, 1), 'place', 'p' || n % 50, 'depth', n * 7 % 700),
	id => date_trunc('second', now()) - ($TABLE_ROWS - n) * interval '1.2 seconds'))
FROM generate_series(1, $TABLE_ROWS) n;
CREATE FOREIGN TABLE quakes(id stream.streamid, at timestamptz, mag numeric, place text, depth int) SERVER stream;
CREATE TABLE heap_quakes AS SELECT * FROM quakes;
CREATE INDEX ON heap_quakes(id);
CREATE INDEX ON heap_quakes(at);
CREATE TABLE marks AS SELECT id FROM heap_quakes WHERE depth = 7 LIMIT 100;
VACUUM ANALYZE;
ANALYZE quakes;
-- How often a second?  Until it has taken a second in all.
CREATE FUNCTION each_second(query text) RETURNS bigint LANGUAGE plpgsql AS \$f\$
DECLARE
	n int := 1; took float8 := 0; began timestamptz;
BEGIN
	EXECUTE format('CREATE OR REPLACE FUNCTION repeated(n int) RETURNS void LANGUAGE plpgsql AS \$q\$
		BEGIN FOR i IN 1..n LOOP PERFORM * FROM (%s) q; END LOOP; END \$q\$', query);
	PERFORM repeated(6);		-- from then on it has a plan
	LOOP
		began := clock_timestamp();
		PERFORM repeated(n);
		took := extract(epoch FROM clock_timestamp() - began);
		EXIT WHEN took >= 1;
		n := ceil(n * least(greatest(1.2 / took, 2), 100));
	END LOOP;
	RETURN n / took;
END \$f\$;
END
}

table_query()
{
	case $1 in
		hour) echo "SELECT * FROM $2 WHERE at > (SELECT max(at) FROM $2) - interval '1 hour'" ;;
		newest) echo "SELECT * FROM $2 ORDER BY id DESC LIMIT 5" ;;
		join) echo "SELECT * FROM marks JOIN $2 USING (id)" ;;
	esac
}

table_rate() { sql -c "SELECT each_second(\$b\$$(table_query "$1" "$2")\$b\$)"; }

# table_verdict WORK LEAST: the least ratio to the heap table that is good.
table_verdict() { echo "  stream: $(verdict "$1" heap "$2")"; }

for work in $TABLE_WORKS; do
	query=${work#table_}
	eval "${work}_fill() { table_fill; }; ${work}_clean() { :; }
		${work}_heap() { table_rate $query heap_quakes; }
		${work}_stream() { table_rate $query quakes; }"
done

table_tables()
{
	local work
	for work in $TABLE_WORKS; do
		peers[$work]="heap stream"
		unit[$work]="queries/s"
	done
	title[table_hour]="a stream as a table: the last hour, 3000 rows of $TABLE_ROWS"
	title[table_newest]="the newest five"
	title[table_join]="joined by id with 100 rows"
}
