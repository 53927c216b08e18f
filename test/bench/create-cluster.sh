#!/bin/bash
# Creates a cluster for compare.py in the folder $1, with the extension that PG_CONFIG's server has.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"

as_server mkdir -p "$1"
# stream.memory has its default, which test/stream.conf lowers.
cluster_start "$1" "shared_buffers = '512MB'" "stream.memory = '256MB'" "max_wal_size = '8GB'" \
	"checkpoint_timeout = '30min'" "log_min_messages = warning" "jit = off" \
	"search_path = 'public, stream'"
trap 'cluster_stop "$1"' EXIT
"$BINDIR/psql" -X -q -h "$1" -v ON_ERROR_STOP=1 -c 'CREATE EXTENSION stream' \
	-f "$ROOT/test/bench/payloads.sql" postgres <"$ROOT/test/data/earthquakes.csv"
