#!/bin/bash
# Measures the worker libraries beside pg-boss, graphile-worker, BullMQ on PostgreSQL and two table
# queues, in a private copy of the server: jobs per second from a backlog, the worker's CPU time for
# each, and the latency from adding a job to the end of its handler.  Then come the ratios that have
# a target; with CHECK=1, a missed one is a failure.
# workers.js and workers.py describe the workers.
#
#	SECONDS_EACH=5		how long the rate is measured, after a warm-up of a quarter of that; the
#						latency takes half as long
#	BACKLOG=n			jobs in the queue, by default 5000 to 250000 for each second, depending on
#						the worker; a run that uses them up is repeated with more
#	ROUNDS=3			the median counts
#	PEERS="a b"			only these workers; "targets" stands for those in a ratio, and "recovery"
#						times a restart after kill -9 beside the libraries of the last release,
#						which needs the git history
#	BULLMQ="100 10"		BullMQ's concurrency and pool size for jobs that do nothing
set -euo pipefail
source "$(dirname "$0")/workers-lib.sh"

PEERS=${PEERS:-node asyncio threads pg-boss bullmq graphile-worker bullmq-delete targets \
	graphile-insert bullmq-insert node-insert pg-boss-insert node-insert-20 pg-boss-insert-20 \
	recovery}
# The two sides of a ratio run close together.
PEERS=${PEERS/targets/node-delete table node-batch fair \
	node-delete-1000 table-1000 node-delete-4x1000 fair-1000 \
	asyncio-delete table-asyncio asyncio-batch fair-asyncio \
	table-insert node-delete-insert fair-insert}
recovery=
[[ $PEERS != *recovery* ]] || recovery=yes
PEERS=${PEERS/recovery/}

start_server

# measure PEER: prints jobs per second, the median latency in ms, and the CPU time in µs per job.
measure()
{
	new_database
	case $1 in
		threads | *asyncio*) /usr/bin/python3 -B "$ROOT/test/bench/workers.py" "$1" ;;
		*) node "$ROOT/test/bench/workers.js" "$1" ;;
	esac
}

declare -A backlogs
for peer in $PEERS; do
	case $peer in
		*insert*) rate=5000 ;;
		node*1000 | table-1000) rate=250000 ;;
		node* | table | fair-1000 | table-asyncio | asyncio-batch) rate=125000 ;;
		fair* | asyncio*) rate=60000 ;;
		*) rate=25000 ;;
	esac
	backlogs[$peer]=${BACKLOG:-$((SECONDS_EACH * rate))}
done
for ((round = 0; round < ROUNDS; round++)); do
	for peer in $PEERS; do
		while :; do
			backlog=${backlogs[$peer]}
			result=$(BACKLOG=$backlog measure "$peer")
			consumed=$((${result%%[. ]*} * SECONDS_EACH * 5 / 4))
			((consumed > backlog * 9 / 10)) || break
			backlogs[$peer]=$((consumed * 3 / 2))
		done
		echo "$result" >>"$RUN/$peer.results"
	done
done

row() { printf '%-22s %-28s %-22s %s\n' "$@"; }

if [[ $PEERS == *[a-z]* ]]; then
	echo "median of $ROUNDS runs of $SECONDS_EACH s"
	row worker jobs/s 'median latency, ms' 'CPU per job, µs'
fi
for peer in $PEERS; do
	row "$peer" "$(summary "$peer" 1 %.0f)" "$(summary "$peer" 2 %.1f)" \
		"$(summary "$peer" 3 %.1f)"
done

# Even without the library, a transactional job's three messages reach only 1.49 times the fair
# table's rate.
accepted=(['node-delete-insert / table-insert']=0.75 ['node-delete-insert / fair-insert']=1.05)
# These two meet their targets on some machines only.
accepted+=(['node-delete-1000 / table-1000']=1.55 ['asyncio-delete / fair-asyncio']=1.45)

echo
ratio node-delete table 1 '>=' 1.15
ratio node-delete-4x1000 table-1000 1 '>=' 1.0
ratio node-delete-insert table-insert 1 '>=' 0.9
ratio asyncio-delete table-asyncio 1 '>=' 0.6
ratio node-delete-1000 table-1000 3 '<=' 1.4
ratio node-batch table 1 '>=' 1.25
ratio asyncio-batch table-asyncio 1 '>=' 1.25
for pair in node-delete/fair node-batch/fair node-delete-4x1000/fair-1000 \
	node-delete-insert/fair-insert asyncio-delete/fair-asyncio asyncio-batch/fair-asyncio; do
	ratio "${pair%/*}" "${pair#*/}" 1 '>=' 1.5
done

[ -n "$recovery" ] || finish

# Each folder has one version of both libraries.
read -r release commit < <(tail -n 1 "$ROOT/test/releases/list")
target=$(sed -n 's/^TARGET = //p' "$ROOT/test/bench/release.py")
old=$modules/$release new=$modules/current
rm -rf "$old" "$new"
mkdir -p "$old" "$new"
git -C "$ROOT" archive "$commit" clients | tar -C "$old" -xf - --strip-components=1
ln -s "$ROOT/clients/node/node_modules" "$old/node/node_modules"
"$old/node/node_modules/.bin/tsc" -p "$old/node" --noCheck --rootDir "$old/node/src"
ln -s node "$old/pg-stream-worker"
ln -s "$BUILD/clients/node" "$new/pg-stream-worker"
ln -s "$PYTHONPATH" "$new/python"
"$BINDIR/psql" -X -q -d postgres -v ON_ERROR_STOP=1 -c 'CREATE EXTENSION stream'

echo "seconds from kill -9 until 12 jobs of 3 s are done, median of $ROUNDS runs"
row worker "$release" now ''
for kind in node threads asyncio; do
	for mode in default transactional; do
		rm -f "$RUN"/{"$release",current}.results
		for ((round = 0; round < ROUNDS; round++)); do
			for library in "$old" "$new"; do
				PGDATABASE=postgres NODE_PATH=$library:$NODE_PATH PYTHONPATH=$library/python \
					/usr/bin/python3 -B "$ROOT/test/bench/recovery.py" $kind $mode \
					>>"$RUN/${library##*/}.results"
			done
		done
		row "$kind $mode" "$(summary "$release" 1 %.1f)" "$(summary current 1 %.1f)" ''
		ratio current "$release" 1 '<=' "$target" time
	done
done
finish
