# Measures of saved streams, for bench.sh: each is told of there by a name, and
# here by functions <work>_fill, <work>_<peer>, <work>_clean.

PENDING=${PENDING:-100000}		# entries that the group has pending
LARGE=${LARGE:-20}				# millions of entries, of cold and hot

saved_tables()
{
	peers+=([saved]="stream heap redis" [pause]="stream fold heap heapfold" [pauseoff]="stream fold heap heapfold"
		[cold]="stream heap" [hot]="small large")
	extra_peers+=([pause]="fold heapfold" [pauseoff]="fold heapfold" [hot]="small large")
	unit+=([saved]="ms" [pause]="us" [pauseoff]="us")
	rounds+=([hot]=9)
	title+=([saved]="first answers after a start: the newest ten of $START million entries, and the next ten of a group with
$PENDING pending; stream: folded; heap: with a primary key; redis: from its RDB"
		[pause]="longest pause of a loop that adds and commits; fold, heapfold: while $MILLION entries are folded"
		[pauseoff]="the same with synchronous_commit = off"
		[cold]="ranges of a thousand somewhere among $LARGE million entries, stream.memory $MEMORY; heap: with a primary key"
		[hot]="xadd and the newest ten, in turns: a stream of ten thousand, and one of $LARGE million; stream.memory $MEMORY")
}

# took COMMAND...: the milliseconds that it takes.
took()
{
	local from
	from=$(date +%s%N)
	"$@" >/dev/null
	echo $((($(date +%s%N) - from) / 1000000))
}

# add_numbered FIRST LAST: entries whose payload ends with their number.
add_numbered() { sql -c "SELECT count(stream.xadd('saved', '*', 'data', numbered(n))) FROM generate_series($1, $2) n" >/dev/null; }
make_pending()
{
	sql -c "SELECT stream.xgroup_create('saved', 'g', '0')" \
		-c "SELECT count(*) FROM stream.xreadgroup('saved', 'g', 'c', count => $PENDING)" >/dev/null
}

# --- saved ----------------------------------------------------------------

saved_fill()
{
	local last=$((START * 1000000))
	new_extension
	for ((i = 0; i < START; i++)); do add_numbered $((i * 1000000 + 1)) $(((i + 1) * 1000000)); done
	make_pending
	sql -c "CALL stream.fold()" -c "CREATE TABLE saved(id bigint PRIMARY KEY, payload text)" \
		-c "INSERT INTO saved SELECT n, numbered(n) FROM generate_series(1, $last) n" -c "VACUUM saved"
	redis_start --appendonly no --rdbcompression no
	awk -v last=$last -v x="${PAYLOAD:8}" 'BEGIN { for (n = 1; n <= last; n++) printf "XADD saved * data %s%08d\r\n", x, n }' |
		redis --pipe >/dev/null
	redis xgroup create saved g 0 >/dev/null
	redis xreadgroup group g c count "$PENDING" streams saved '>' >/dev/null
	redis save >/dev/null
}
saved_clean() { :; }

# Compares the numbers of the entries, one a line, with those that are right.
check_answers()
{
	local last=$((START * 1000000))
	diff - <(seq $last -1 $((last - 9)); seq $((PENDING + 1)) $((PENDING + 10))) >&2 || die "the answers are wrong"
}

# The read of the group is rolled back, so that the next round finds the same.
saved_stream_answers()
{
	cluster_start "$RUN"
	sql -c "SELECT right(fields->>'data', 8)::int FROM stream.xrevrange('saved', count => 10)" -c BEGIN \
		-c "SELECT right(fields->>'data', 8)::int FROM stream.xreadgroup('saved', 'g', 'c', count => 10)" -c ROLLBACK | check_answers
}
saved_heap_answers()
{
	cluster_start "$RUN"
	sql -c "SELECT right(payload, 8)::int FROM saved ORDER BY id DESC LIMIT 10" \
		-c "SELECT right(payload, 8)::int FROM saved WHERE id > $PENDING ORDER BY id LIMIT 10" | check_answers
}
saved_redis_answers()
{
	redis_run --appendonly no
	{ redis xrevrange saved + - count 10; redis xreadgroup group g c count 10 streams saved '>'; } |
		sed -n "s/^${PAYLOAD:8}0*//p" | check_answers
}
saved_stream() { cluster_stop "$RUN"; took saved_stream_answers; }
saved_heap() { cluster_stop "$RUN"; took saved_heap_answers; }
saved_redis() { redis_stop; took saved_redis_answers; }

# --- cold, hot ------------------------------------------------------------

cold_fill()
{
	fill_stream large $((LARGE * 1000000))
	sql -c "CREATE TABLE IF NOT EXISTS large(id bigint PRIMARY KEY, payload text)" -c "TRUNCATE large" \
		-c "INSERT INTO large SELECT n, numbered(n) FROM generate_series(1, $LARGE * 1000000) n" -c "VACUUM large"
	sql -F ' ' -c "SELECT split_part(first_id::text, '-', 1), split_part(last_id::text, '-', 1)
		FROM stream.streams WHERE stream = 'large'" >"$RESULTS.ids"
}
cold_clean() { :; }

# What the server and the system have in memory is given up first, if that is allowed.
cold_of()
{
	cluster_stop "$RUN"
	sync
	{ echo 1 >/proc/sys/vm/drop_caches; } 2>/dev/null || true
	cluster_start "$RUN"
	sql -c "SELECT stream.xlen('large')" >/dev/null
	CLIENTS=2 tps "$1" | awk '{ print $1 * 1000 }'
}
cold_stream()
{
	local first last
	read -r first last <"$RESULTS.ids"
	cold_of "\\set ms random($first, $last)
SELECT count(id), max(octet_length(fields->>'data')) FROM stream.xrange('large', (:ms)::text::stream.streampos, count => 1000);"
}
cold_heap() { cold_of "\\set n random(1, $LARGE * 1000000 - 1000)
SELECT count(id), max(octet_length(payload)) FROM (SELECT * FROM large WHERE id >= :n ORDER BY id LIMIT 1000) x;"; }
cold_verdict()
{
	awk -v s="$(of cold stream)" -v h="$(of cold heap)" 'BEGIN {
		printf "  stream: %.2f x heap (target 0.5: %s)\n", s / h, (s / h >= 0.5 ? "met" : "NOT met") }'
}

hot_fill() { fill_stream small 10000; [ -f "$RESULTS.ids" ] || cold_fill; }
hot_clean() { :; }
hot_of() { CLIENTS=2 tps "SELECT stream.xadd('$1', '*', 'data', :payload);
SELECT count(id), max(octet_length(fields->>'data')) FROM stream.xrevrange('$1', count => 10);"; }
hot_small() { hot_of small; }
hot_large() { hot_of large; }
hot_verdict()
{
	awk -v s="$(of hot large)" -v p="$(of hot small)" 'BEGIN {
		printf "  large: %.2f x small (target 0.95: %s)\n", s / p, (s / p >= 0.95 ? "met" : "NOT met") }'
}

# --- pause ----------------------------------------------------------------

pause_fill() { new_extension; }
pause_clean() { :; }

# pause_of ADD MEANWHILE: the longest time that the statement and its commit
# take, in a loop that lasts as long as the other statement in another session.
pause_of()
{
	local other
	sql -c "CREATE OR REPLACE PROCEDURE add_meanwhile(INOUT longest interval) LANGUAGE plpgsql AS \$\$
		DECLARE
			began timestamptz;
		BEGIN
			longest := '0';
			LOOP
				began := clock_timestamp();
				$1;
				COMMIT;
				longest := greatest(longest, clock_timestamp() - began);
				EXIT WHEN pg_try_advisory_lock(1);
			END LOOP;
		END \$\$"
	sql -c "SELECT pg_advisory_lock(1)" -c "SELECT pg_sleep(0.5)" -c "$2" >/dev/null &
	other=$!
	until [ "$(sql -c "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'")" = 1 ]; do :; done
	sql -c "CALL add_meanwhile(NULL)" >"$RESULTS.pause"
	wait "$other"
	sql -c "ALTER SYSTEM RESET stream.fold_size" -c "SELECT pg_reload_conf()" >/dev/null
	awk -F: '{ printf "%d\n", ($1 * 3600 + $2 * 60 + $3) * 1000000 }' "$RESULTS.pause"
}

# The worker saves nothing by itself until the measure is over.
to_be_folded()
{
	sql -c "ALTER SYSTEM SET stream.fold_size = 0" -c "SELECT pg_reload_conf()" >/dev/null
	sql -c "SELECT stream.xdrop('saved')" -c "CALL stream.fold()" >/dev/null
	add_numbered 1 "$MILLION"
	make_pending
	sql -c CHECKPOINT
}
add_one="PERFORM stream.xadd('saved', '*', 'data', '$PAYLOAD')"
insert_one="INSERT INTO heap(payload) VALUES ('$PAYLOAD')"
pause_stream() { to_be_folded; pause_of "$add_one" "SELECT pg_sleep($SECONDS_EACH)"; }
pause_fold() { to_be_folded; pause_of "$add_one" "CALL stream.fold()"; }
pause_heap() { to_be_folded; pause_of "$insert_one" "SELECT pg_sleep($SECONDS_EACH)"; }
pause_heapfold() { to_be_folded; pause_of "$insert_one" "CALL stream.fold()"; }

pauseoff_fill() { new_extension; }
pauseoff_clean() { :; }
pauseoff_stream() { PGOPTIONS="-c synchronous_commit=off" pause_stream; }
pauseoff_fold() { PGOPTIONS="-c synchronous_commit=off" pause_fold; }
pauseoff_heap() { PGOPTIONS="-c synchronous_commit=off" pause_heap; }
pauseoff_heapfold() { PGOPTIONS="-c synchronous_commit=off" pause_heapfold; }
