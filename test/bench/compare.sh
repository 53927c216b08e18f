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

export RUN PG_CONFIG SERVER_USER
"$ROOT/test/bench/create-cluster.sh" "$RUN"
PYTHONPATH=$ROOT/test/calls /usr/bin/python3 -B -u "$ROOT/test/bench/compare.py" "$@"
