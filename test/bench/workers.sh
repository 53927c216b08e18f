#!/bin/bash
# Measures the worker libraries beside pg-boss and graphile-worker, in a private copy of the server:
# no-op jobs per second from a backlog, and the latency from adding a job to its handler.
#
#	SECONDS_EACH=5		the length of each measurement
#	BACKLOG=n			jobs in the queue, by default 25000 for each second; a run that uses them
#						up is repeated with more
#	ROUNDS=3			the median counts
#	PEERS="a b"			only these workers
#
# A backlog that pg-boss fetches in one round of polls, 25000 jobs, overstates its rate.
set -euo pipefail
shopt -s inherit_errexit
PG_CONFIG=$("$(dirname "$0")/../own-server.sh")
source "$(dirname "$0")/../lib.sh"

export SECONDS_EACH=${SECONDS_EACH:-5}
BACKLOG=${BACKLOG:-$((SECONDS_EACH * 25000))}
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

# summary PEER COLUMN FORMAT: the median, lowest and highest.
summary()
{
	cut -d ' ' -f "$2" "$RUN/$1.results" | sort -g | awk -v f="$3" '{ v[NR] = $1 }
		END { printf f " (" f " to " f ")", v[int((NR + 1) / 2)], v[1], v[NR] }'
}

declare -A backlogs
for ((round = 0; round < ROUNDS; round++)); do
	for peer in $PEERS; do
		while :; do
			backlog=${backlogs[$peer]:-$BACKLOG}
			result=$(BACKLOG=$backlog measure "$peer")
			consumed=$((${result%%[. ]*} * SECONDS_EACH))
			((consumed > backlog * 9 / 10)) || break
			backlogs[$peer]=$((consumed * 3 / 2))
		done
		echo "$result" >>"$RUN/$peer.results"
	done
done

row() { printf '%-20s %-28s %-24s %s\n' "$@"; }

echo "median of $ROUNDS runs of $SECONDS_EACH s"
row worker jobs/s 'median latency, ms' 'p99 latency, ms'
for peer in $PEERS; do
	row "$peer" "$(summary "$peer" 1 %.0f)" "$(summary "$peer" 2 %.1f)" "$(summary "$peer" 3 %.1f)"
done
