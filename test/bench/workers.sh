#!/bin/bash
# Measures the worker libraries beside pg-boss and graphile-worker, in a private copy of the server:
# no-op jobs per second from a backlog, and the latency from adding a job to its handler.
#
#	SECONDS_EACH=5		the length of each measurement
#	BACKLOG=n			jobs in the queue; by default 50000 for each second
#	ROUNDS=3			the median counts
#	PEERS="a b"			only these workers
#
# A backlog that pg-boss fetches in one round of polls, 25000 jobs, overstates its rate.
set -euo pipefail
PG_CONFIG=$("$(dirname "$0")/../own-server.sh")
source "$(dirname "$0")/../lib.sh"

export SECONDS_EACH=${SECONDS_EACH:-5}
export BACKLOG=${BACKLOG:-$((SECONDS_EACH * 50000))}
ROUNDS=${ROUNDS:-3}
PEERS=${PEERS:-node node-1000 node-transactional threads asyncio pg-boss graphile-worker}
packages=(pg@8.13.1 pg-boss@10.4.2 graphile-worker@0.17.3)
modules=$BUILD/bench-node

"$ROOT/clients/build.sh" node python
if [ "$(cat "$modules/installed" 2>/dev/null)" != "${packages[*]}" ]; then
	mkdir -p "$modules"
	npm install --prefix "$modules" --no-audit --no-fund --loglevel=error "${packages[@]}"
	echo "${packages[*]}" >"$modules/installed"
fi

build_and_install
wipe_dir bench-workers
RUN=$(run_dir bench-workers)
trap 'wipe_dir bench-workers' EXIT
cluster_start "$RUN" "fsync = on" "shared_buffers = '512MB'" "stream.memory = '512MB'" \
	"max_wal_size = '8GB'" "checkpoint_timeout = '30min'" "log_min_messages = warning" "jit = off"

export PGHOST=$RUN PGDATABASE=bench NODE_PATH=$modules/node_modules STREAM_CLIENTS=$BUILD/clients
PYTHONPATH=$(echo "$BUILD"/clients/python/*.whl)
export PYTHONPATH

# measure PEER: prints jobs per second, and the median and p99 latency in milliseconds.
measure()
{
	"$BINDIR/psql" -X -q -d postgres -v ON_ERROR_STOP=1 -c 'SET client_min_messages = warning' \
		-c 'DROP DATABASE IF EXISTS bench (FORCE)' -c 'CREATE DATABASE bench' -c CHECKPOINT \
		-c '\c bench' -c 'CREATE EXTENSION stream'
	case $1 in
		threads | asyncio) /usr/bin/python3 -B "$ROOT/test/bench/workers.py" "$1" ;;
		*) node "$ROOT/test/bench/workers.js" "$1" ;;
	esac
}

# median PEER COLUMN
median()
{
	cut -d ' ' -f "$2" "$RUN/$1.results" | sort -g | sed -n "$(((ROUNDS + 1) / 2))p"
}

for ((round = 0; round < ROUNDS; round++)); do
	for peer in $PEERS; do measure "$peer" >>"$RUN/$peer.results"; done
done

printf '%-20s %10s %16s %13s\n' worker jobs/s 'median latency' 'p99 latency'
for peer in $PEERS; do
	printf '%-20s %10.0f %13.1f ms %10.1f ms\n' "$peer" \
		"$(median "$peer" 1)" "$(median "$peer" 2)" "$(median "$peer" 3)"
done
