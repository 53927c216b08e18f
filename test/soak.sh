#!/bin/bash
# Runs the tests again and again, each round with a new seed, until one fails.
#
#	test/soak.sh SECONDS [STAGE...]		no new round after so many seconds
#	TESTS="model groups_exactly_once" test/soak.sh 3600 tap
#
# The ledger test takes all the seconds in one run, and then 100 promotions.  If no stage or test is
# named, it runs first, and the other stages then get as long again.
#
# Prints the seed before each round.  The gate (test/run.sh) has one fixed
# seed, so that the same tree gives the same choices; this is where new ones
# are drawn.
set -uo pipefail

ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
seconds=${1:?seconds to run}
shift
mkdir -p "$ROOT/build"

if [ $# -eq 0 ] && [ -z "${TESTS:-}" ]; then
	"$0" "$seconds" ledger || exit
	exec "$0" "$seconds" checks lint unit fuzz regress isolation pgtap tap
fi
export LEDGER_SECONDS=${LEDGER_SECONDS:-$seconds} FAILOVERS=${FAILOVERS:-100}

for ((round = 1; SECONDS < seconds || round == 1; round++)); do
	seed=$((RANDOM << 15 | RANDOM))
	echo "round $round, SEED=$seed"
	SEED=$seed "$ROOT/test/run.sh" "$@" >"$ROOT/build/soak.log" 2>&1 || {
		tail -n 60 "$ROOT/build/soak.log"
		echo "failed in round $round: SEED=$seed test/run.sh $*"
		exit 1
	}
	grep -E '^(# ledger|tests): ' "$ROOT/build/soak.log"
done
