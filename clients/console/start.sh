#!/bin/bash
# For `make console`: starts the console on the database that DATABASE_URL or the PG… variables
# name, or else on the demo's.  It runs the demo first if that is not up, and keeps it busy with
# demo.sql.  Arguments go to stream-console.
set -euo pipefail
cd "$(dirname "$0")/../.."

test/setup.sh console
clients/build.sh console

named=${PGHOST:-}${PGHOSTADDR:-}${PGPORT:-}${PGDATABASE:-}${PGUSER:-}${PGSERVICE:-}
if [ -z "$named${DATABASE_URL:-}" ]; then
	if ! (source test/lib.sh && "$BINDIR/pg_isready" -q -h "$(run_dir demo)") 2>/dev/null; then
		echo "Neither DATABASE_URL nor a PG… variable names a database, so the demo runs first."
		make -s demo
	fi
	PGHOST=$(cd build/demo && pwd -P)
	export PGHOST PGUSER=postgres PGDATABASE=quakes
	psql=$(source test/lib.sh && echo "$BINDIR/psql")
	"$psql" -Xq -v ON_ERROR_STOP=1 -o /dev/null -f clients/console/demo.sql &
	trap 'kill $! 2>/dev/null' EXIT
fi
node build/clients/console/dist/main.js "$@"
