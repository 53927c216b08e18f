# shellcheck shell=bash
# What workers.sh and fleet.sh share.  Sourcing it builds the extension and the libraries, and
# installs the peers.  Each round appends a line of figures to $RUN/PEER.results.
shopt -s inherit_errexit
PG_CONFIG=$("$(dirname "$0")/../own-server.sh")
source "$(dirname "$0")/../lib.sh"

export SECONDS_EACH=${SECONDS_EACH:-5}
ROUNDS=${ROUNDS:-3}
packages=(pg@8.23.1 pg-boss@12.45.0 graphile-worker@0.18.1 bullmq@6.9.14)
modules=$BUILD/bench-node

"$ROOT/clients/build.sh" node python
if [ "$(cat "$modules/installed" 2>/dev/null)" != "${packages[*]}" ]; then
	mkdir -p "$modules"
	npm install --prefix "$modules" --no-audit --no-fund --loglevel=error "${packages[@]}"
	echo "${packages[*]}" >"$modules/installed"
fi

build_and_install
run_name=bench-$(basename "$0" .sh)
wipe_dir "$run_name"
RUN=$(run_dir "$run_name")
trap 'wipe_dir "$run_name"' EXIT

export PGHOST=$RUN PGDATABASE=bench NODE_PATH=$modules/node_modules STREAM_CLIENTS=$BUILD/clients
PYTHONPATH=$(echo "$BUILD"/clients/python/*.whl)
export PYTHONPATH
# The payload of every job: an event as in payloads.sql.
export EVENT='{"sku": "SKU-613", "gift": false, "address": "e2a4b6d1 7\nZürich", "amount": 47.29,
	"status": "paid", "currency": "USD", "customer": "customer-2919", "quantity": 2,
	"order_id": "c4ca4238-a0b9-2382-0dcc-509a6f75849b", "created_at": "2026-01-01T00:00:17+00:00"}'

# start_server [SETTING...]: stream.memory has its default, which test/stream.conf lowers.
start_server()
{
	cluster_start "$RUN" "fsync = on" "shared_buffers = '512MB'" "stream.memory = '256MB'" \
		"max_wal_size = '8GB'" "checkpoint_timeout = '30min'" "log_min_messages = warning" \
		"jit = off" "$@"
}

new_database()
{
	"$BINDIR/psql" -X -q -d postgres -v ON_ERROR_STOP=1 -c 'SET client_min_messages = warning' \
		-c 'DROP DATABASE IF EXISTS bench (FORCE)' -c 'CREATE DATABASE bench' -c CHECKPOINT \
		-c '\c bench' -c 'CREATE EXTENSION stream'
}

# summary PEER COLUMN FORMAT: the median, lowest and highest.
summary()
{
	cut -d ' ' -f "$2" "$RUN/$1.results" | sort -g | awk -v f="$3" '{ v[NR] = $1 }
		END { printf f " (" f " to " f ")", v[int((NR + 1) / 2)], v[1], v[NR] }'
}

# judge LABEL NAME FIGURES OPERATOR TARGET: says whether the median of a summary meets its target.
# A script may list a weaker bound for a label in "accepted".
declare -A accepted
missed=0
judge()
{
	local verdict=met bound=${accepted[$1]:-$5}

	awk "BEGIN { exit !(${3%% *} $4 $5) }" || verdict="accepted at $bound"
	awk "BEGIN { exit !(${3%% *} $4 $bound) }" || { verdict=MISSED missed=1; }
	printf '%-38s %-5s %-24s %s\n' "$1" "$2" "$3" "$4 $5 $verdict"
}

# quotient OURS THEIRS COLUMN: the summary of their ratios, round by round.
quotient()
{
	paste -d ' ' "$RUN/$1.results" "$RUN/$2.results" |
		awk -v c="$3" '{ print $c / $(NF / 2 + c) }' >"$RUN/ratio.results"
	summary ratio 1 %.3f
}

# ratio OURS THEIRS COLUMN OPERATOR TARGET [NAME]: judges their quotient, if both have run.
ratio()
{
	local names=([1]=rate [3]=CPU) figures

	[ -f "$RUN/$1.results" ] && [ -f "$RUN/$2.results" ] || return 0
	figures=$(quotient "$1" "$2" "$3")
	judge "$1 / $2" "${6:-${names[$3]}}" "$figures" "$4" "$5"
}

finish()
{
	[ -z "${CHECK:-}" ] || exit $missed
	exit 0
}
