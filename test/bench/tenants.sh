#!/bin/bash
# Measures how long the jobs of quiet tenants wait behind one tenant's flood, with and without
# fair_key and beside pg-boss, in a private copy of the server.  Draws
# build/compare-results/tenants.svg.
#
#	SECONDS_EACH=8		the length of each measurement
#	FLOOD=100000		jobs of the busy tenant
set -euo pipefail
PG_CONFIG=$("$(dirname "$0")/../own-server.sh")
source "$(dirname "$0")/../lib.sh"

packages=(pg@8.23.1 pg-boss@12.45.0)
modules=$BUILD/bench-pg-boss-12

"$ROOT/clients/build.sh" node
if [ "$(cat "$modules/installed" 2>/dev/null)" != "${packages[*]}" ]; then
	mkdir -p "$modules"
	npm install --prefix "$modules" --no-audit --no-fund --loglevel=error "${packages[@]}"
	echo "${packages[*]}" >"$modules/installed"
fi

build_and_install
wipe_dir bench-tenants
RUN=$(run_dir bench-tenants)
trap 'wipe_dir bench-tenants' EXIT
cluster_start "$RUN" "fsync = on" "shared_buffers = '512MB'" "max_wal_size = '8GB'" \
	"checkpoint_timeout = '30min'" "log_min_messages = warning" "jit = off"
"$BINDIR/psql" -X -q -h "$RUN" -v ON_ERROR_STOP=1 -c 'CREATE EXTENSION stream' postgres

mkdir -p "$BUILD/compare-results"
PGHOST=$RUN PGDATABASE=postgres NODE_PATH=$modules/node_modules STREAM_CLIENTS=$BUILD/clients \
	node "$ROOT/test/bench/tenants.js" "$BUILD/compare-results/tenants.svg"
