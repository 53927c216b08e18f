#!/bin/bash
# Upgrades streams by pg_upgrade from PostgreSQL 15 to the server that PG_CONFIG names.
#
# The old server is built from Debian's source once and kept outside the checkout.  In
# new machines: COMMANDS=test-upgrade test/releases/roots.sh 17 18
set -euo pipefail
source "$(dirname "$0")/../lib.sh"

old=${XDG_CACHE_HOME:-$HOME/.cache}/stream-upgrade-15

build()
{
	unset MAKEFLAGS MAKELEVEL		# its makefiles must not notice that make calls them
	cd source && ./configure --prefix="$old" --without-icu --without-readline --without-zlib CFLAGS=-O1 &&
		make -s -j"$(nproc)" install
}

if [ ! -x "$old/bin/postgres" ]; then
	echo "# building PostgreSQL 15"
	mkdir -p "$old" "$BUILD/old-server" && cd "$BUILD/old-server"
	{ fetch_source postgresql-15 bookworm && build; } >"$LOG/old-server.log" 2>&1 </dev/null ||
		{ tail -n 30 "$LOG/old-server.log" >&2; die "no PostgreSQL 15"; }
fi
cd "$ROOT"
make -s clean
make -s install PG_CONFIG="$old/bin/pg_config"
make -s clean
UPGRADE_FROM=$old TAP=server_upgrade make test STAGES=tap
