#!/bin/bash
# Runs the same work on a stream and on its peers, in a private copy of the server.
#
#	test/bench/compare.sh list					the names of all workloads
#	test/bench/compare.sh instructions cliffs	whole suites
#	test/bench/compare.sh take10 'order_*'		single workloads, or patterns
#
# Redis (from PATH), PgQ and pgmq take part if they are installed.  Callgrind profiles and other
# results are left in build/compare-results.  With CHECK=1, a missed target is a failure.
set -euo pipefail
PG_CONFIG=$("$(dirname "$0")/../own-server.sh")
source "$(dirname "$0")/../lib.sh"

build_and_install
wipe_dir compare
RUN=$(run_dir compare)
trap 'wipe_dir compare' EXIT
# stream.memory has its default, which test/stream.conf lowers.
cluster_start "$RUN" "shared_buffers = '512MB'" "stream.memory = '256MB'" "max_wal_size = '8GB'" \
	"checkpoint_timeout = '30min'" "log_min_messages = warning" "jit = off" \
	"search_path = 'public, stream'"
"$BINDIR/psql" -X -q -h "$RUN" -v ON_ERROR_STOP=1 -c 'CREATE EXTENSION stream' \
	-f "$ROOT/test/bench/payloads.sql" postgres <"$ROOT/test/data/earthquakes.csv"
cluster_stop "$RUN"

export RUN PG_CONFIG SERVER_USER
/usr/bin/python3 -B -u "$ROOT/test/bench/compare.py" "$@"
