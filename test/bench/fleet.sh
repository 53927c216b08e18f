#!/bin/bash
# Measures what a fleet of mostly idle workers costs the server, beside the fair table of
# workers.sh, graphile-worker and pg-boss.  Jobs arrive one by one, each in a transaction that also
# inserts a row, and their handlers sleep.  The network and the flush are simulated.  Latency runs
# from sending the producer's COMMIT to the start of the handler.  With CHECK=1, a missed target is
# a failure.
#
#	FLEETS="2x1 20x1"	workers x queues; by default also 50x1 and 20x100, and 50x100 for the
#						transactional workers
#	PEERS="a b"			only these workers; a name with "txn" is a transactional one
#	SECONDS_EACH=5		how long jobs arrive, after a warm-up
#	ROUNDS=3			the median counts
#	RATE=20				jobs per second
#	SLOTS=4				each worker's concurrency
#	KEYS=0				if not 0, a stream has an order_key with this many values, and one that is
#						blocked
set -euo pipefail
source "$(dirname "$0")/workers-lib.sh"

txn_only=
[ -n "${FLEETS:-}" ] || txn_only=50x100
FLEETS=${FLEETS:-2x1 20x1 50x1 20x100 $txn_only}
PEERS=${PEERS:-node fair asyncio node-txn asyncio-txn graphile-worker pg-boss}
export RATE=${RATE:-20} SLOTS=${SLOTS:-4} KEYS=${KEYS:-0}
round_trip_ms=1 flush_ms=2
declare -A cpu_targets=([2x1]=1.1 [20x1]=0.45 [50x1]=0.25 [20x100]=0.5)
declare -A txn_trips=([50x100]=5)

gcc -O2 -DROUND_TRIP_MS=$round_trip_ms -o "$RUN/slow_network" "$ROOT/test/bench/slow_network.c"
gcc -O2 -DFLUSH_MS=$flush_ms -shared -fPIC -o "$RUN/slow_flush.so" "$ROOT/test/bench/slow_flush.c"
chmod a+rx "$RUN/slow_flush.so"
LD_PRELOAD=$RUN/slow_flush.so start_server "max_connections = 800" "autovacuum = off" \
	"wal_sync_method = fdatasync"

for ((round = 1; round <= ROUNDS; round++)); do
	for fleet in $FLEETS; do
		for peer in $PEERS; do
			[[ $fleet != "$txn_only" || $peer = *-txn ]] || continue
			new_database
			PEER=$peer WORKERS=${fleet%x*} QUEUES=${fleet#*x} SEED=$round \
				node "$ROOT/test/bench/fleet.js" >>"$RUN/$peer-$fleet.results"
		done
	done
done

# cell PEER FLEET COLUMN FORMAT: the median.  The format "ratio" divides it by the table's.
cell()
{
	if [[ ! -f $RUN/$1-$2.results || ($4 = ratio && ! -f $RUN/fair-$2.results) ]]; then
		echo -
	elif [ "$4" = ratio ]; then
		quotient "$1-$2" "fair-$2" "$3"
	else
		summary "$1-$2" "$3" "$4"
	fi | awk '{ printf "%10s", $1 }'
}

# table TITLE COLUMN FORMAT
table()
{
	printf '\n%-30s' "$1"
	for fleet in $FLEETS; do printf '%10s' "$fleet"; done
	for peer in $PEERS; do
		printf '\n  %-28s' "$peer"
		for fleet in $FLEETS; do cell "$peer" "$fleet" "$2" "$3"; done
	done
	echo
}

echo "median of $ROUNDS runs of $SECONDS_EACH s with $RATE jobs/s, by workers x queues"
echo "simulated: a round trip of $round_trip_ms ms and a flush of $flush_ms ms"
table 'round trips per job' 1 %.1f
table 'logins per job' 2 %.2f
table 'server CPU per job, ms' 3 %.2f
[[ " $PEERS " != *" fair "* ]] || table "server CPU / the fair table's" 3 ratio
table 'median latency, ms' 4 %.1f
table 'p95 latency, ms' 5 %.1f

echo
for peer in $PEERS; do
	for fleet in $FLEETS; do
		[ -f "$RUN/$peer-$fleet.results" ] || continue
		trips=$(summary "$peer-$fleet" 1 %.2f) cpu_target=${cpu_targets[$fleet]:-}
		case $peer in
			*-txn) judge "$peer-$fleet" trips "$trips" '<=' "${txn_trips[$fleet]:-4.5}" ;;
			node | asyncio)
				judge "$peer-$fleet" trips "$trips" '<=' 3.5
				[ -z "$cpu_target" ] || ratio "$peer-$fleet" "fair-$fleet" 3 '<=' "$cpu_target"
				;;
		esac
	done
done
finish
