# Measures of consumer groups, for bench.sh: each is told of there by a name, and
# here by functions <work>_fill, <work>_<peer>, <work>_clean, <work>_verdict.

WAKES=${WAKES:-1000}
DEPTH_TXS=125					# transactions of each client in a round of depth
PEERS=$BUILD/bench-peers

group_tables()
{
	rounds+=([depth]=15 [depth10m]=15 [wake]=1 [pending]=1)
	peers+=([async]="queue stream" [depth]="10k 1m" [depth10m]="10k 1m 10m"
		[wake]="notify select stream redis" [pending]="stream redis")
	unit+=([wake]="us" [pending]="bytes/entry")
	declare -gA extra_peers=([depth]="10k 1m" [depth10m]="10k 1m 10m" [wake]="notify select")
	for program in peers client; do
		gcc -std=gnu23 -O2 -pthread -I"$("$PG_CONFIG" --includedir)" -I/usr/include/postgresql "$ROOT/test/bench/$program.c" \
			-o "$BUILD/bench-$program" -L"$("$PG_CONFIG" --libdir)" -lpq
	done
}

group_titles()
{
	title+=([async]="10 entries read and acknowledged, $CLIENTS consumers, $MILLION waiting, synchronous_commit = off;
queue: SKIP LOCKED, deleted"
		[depth]="10 entries read and acknowledged, with ten thousand and with $MILLION waiting, in turns"
		[depth10m]="the same with ten million"
		[wake]="median of $WAKES, from sending the add until the waiting reader has the entry; commits do not wait for the disk;
notify: a NOTIFY arrives, select: and the row is read"
		[pending]="memory of a pending entry: $MILLION, delivered to ten consumers by the hundred")
}

read_ack()
{
	echo "WITH r AS (SELECT id, fields FROM stream.xreadgroup('$1', 'g', 'c' || :client_id::text, count => 10))
		SELECT id, fields, (SELECT stream.xack('$1', 'g', array_agg(id)) FROM r) FROM r;"
}
take="DELETE FROM queue WHERE id = ANY(ARRAY(SELECT id FROM queue ORDER BY id LIMIT 10 FOR UPDATE SKIP LOCKED)) RETURNING id, payload;"

# ten N: ten times a rate of transactions
ten() { awk '{ print $1 * 10 }'; }

# fill_stream KEY N: until N wait in group g of the stream; what is done goes.
fill_stream()
{
	local lag todo n
	sql -c "SELECT stream.xgroup_create('$1', 'g', mkstream => true, if_not_exists => true)" >/dev/null
	sql -c "SELECT stream.xtrim('$1', minid => last_delivered_id) FROM stream.groups WHERE stream = '$1' AND grp = 'g'" >/dev/null
	lag=$(sql -c "SELECT lag FROM stream.groups WHERE stream = '$1' AND grp = 'g'")
	todo=$(($2 - lag))
	while [ $todo -gt 0 ]; do
		n=$((todo < FILL_MAX ? todo : FILL_MAX))
		sql -c "SELECT count(*) FROM generate_series(1, $n, 10000) c, LATERAL (SELECT count(*) FROM stream.xadd_many('$1', ARRAY(
			SELECT stream.fields('data', numbered(n)) FROM generate_series(c, least(c + 9999, $n)) n))) x" >/dev/null
		todo=$((todo - n))
	done
}

fill_queue()
{
	sql -c "INSERT INTO queue(payload) SELECT jsonb_build_object('data', numbered(n))
		FROM generate_series(1, $1 - (SELECT count(*) FROM queue)) n"
}

fill_redis()
{
	local lag
	redis config set appendfsync everysec >/dev/null
	redis xgroup create queue g 0 mkstream >/dev/null 2>&1 || true
	lag=$(redis xinfo groups queue | awk 'found { print; exit } $1 == "lag" { found = 1 }')
	[ "$lag" -ge "$1" ] || redis-benchmark -s "$REDIS_SOCK" -q -c 8 -P 100 -n $(($1 - lag)) xadd queue '*' data "$PAYLOAD" >/dev/null 2>&1
}

# --- async ----------------------------------------------------------------

async_fill() { fill_stream queue $MILLION; fill_queue $MILLION; sql -c "VACUUM ANALYZE queue" -c CHECKPOINT; }
async_clean() { async_fill; }
async_stream() { PGOPTIONS="-c synchronous_commit=off" received "$(read_ack queue)"; }
async_queue() { PGOPTIONS="-c synchronous_commit=off" received "$take"; }
async_verdict() { echo "  stream: $(verdict async queue 5.0)"; }

# --- depth ----------------------------------------------------------------

depth_fill() { fill_stream few $((CLIENTS * DEPTH_TXS * 10 + 10000)); fill_stream queue $MILLION; sql -c CHECKPOINT; }
depth_clean() { depth_fill; }

depth_of()
{
	read_ack "$1" >"$RESULTS.script"
	"$BINDIR/pgbench" -n -h "$RUN" -c "$CLIENTS" -j 2 -t $DEPTH_TXS -M prepared -f "$RESULTS.script" postgres 2>"$RESULTS.err" |
		sed -n 's/^tps = \([0-9]*\).*/\1/p' | ten
}
depth_10k() { depth_of few; }
depth_1m() { depth_of queue; }
depth_ratio()
{
	awk -v s="$(of "$1" "$2")" -v p="$(of "$1" 10k)" -v what="$2" 'BEGIN {
		printf "  %s: %.2f x 10k (target 0.95: %s)\n", what, s / p, (s / p >= 0.95 ? "met" : "NOT met") }'
}
depth_verdict() { depth_ratio depth 1m; }

depth10m_fill() { fill_stream deep 10000000; depth_fill; }
depth10m_clean() { depth_fill; }
depth10m_10k() { depth_of few; }
depth10m_1m() { depth_of queue; }
depth10m_10m() { depth_of deep; }
depth10m_verdict() { depth_ratio depth10m 1m; depth_ratio depth10m 10m; }

# --- wake -----------------------------------------------------------------

wake_fill() { redis_start --appendonly yes --appendfsync everysec; sql -c "TRUNCATE heap, queue"; rm -f "$RESULTS.p99"; }
wake_of()
{
	local result
	result=$("$PEERS" wake "$1" "$2" "$WAKES")
	echo "$1 ${result#* }" >>"$RESULTS.p99"
	echo "${result% *}"
}
wake_pg() { wake_of "$1" "host=$RUN dbname=postgres options='-c synchronous_commit=off'"; }
wake_stream() { wake_pg stream; }
wake_notify() { wake_pg notify; }
wake_select() { wake_pg select; }
wake_redis() { wake_of redis "$REDIS_SOCK"; }
wake_verdict()
{
	awk -v s="$(of wake stream)" -v p="$(of wake notify)" 'BEGIN {
		printf "  stream: %.2f x notify (target below 1, and below 1000 us: %s)\n", s / p, (s < p && s < 1000 ? "met" : "NOT met") }'
	echo "  99 of 100 below, in us: $(tr '\n' ' ' <"$RESULTS.p99")"
}

# --- pending --------------------------------------------------------------

pending_fill() { redis_start --appendonly no; sql -c "SELECT stream.xdrop(stream) FROM stream.streams" >/dev/null; fill_stream pending $MILLION; fill_redis $MILLION; }
pending_stream()
{
	local before
	before=$(sql -c "SELECT used FROM stream.memory")
	sql -c "SELECT count(*) FROM generate_series(1, $MILLION / 100) b,
		LATERAL (SELECT count(*) FROM stream.xreadgroup('pending', 'g', 'c' || b % 10, count => 100)) x" >/dev/null
	sql -c "SELECT ceil((used - $before) / pending::numeric) FROM stream.memory, stream.groups WHERE stream = 'pending'"
}
pending_redis()
{
	local before
	before=$(redis info memory | tr -d '\r' | sed -n 's/^used_memory://p')
	"$PEERS" consume "$REDIS_SOCK" queue g 10 100 0 600 >/dev/null
	echo $((($(redis info memory | tr -d '\r' | sed -n 's/^used_memory://p') - before) / MILLION))
}
pending_verdict()
{
	awk -v s="$(of pending stream)" 'BEGIN { printf "  stream: target 24: %s\n", (s <= 24 ? "met" : "NOT met") }'
}
