#!/bin/bash
# Do an application's queries keep their meaning?  The server's own regression
# tests must give the same results with the extension, its schema in the search
# path, as without it.
#
#	test/releases/neighbours.sh SOURCE		an unpacked source of PostgreSQL, same major version
#
# On Debian with deb-src: apt-get source postgresql-15.  Takes about three minutes.
# Whether a result is the expected one is not asked, only whether both runs agree.
# The differences are in build/log/neighbours.diffs.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"

# What lists the catalogue of the database differs by nature; it is shown, not counted.
LISTS="opr_sanity type_sanity foreign_data"

source_tests=$(cd "${1:-/dev/null}/src/test/regress" 2>/dev/null && pwd) ||
	die "usage: $0 SOURCE (an unpacked source of PostgreSQL)"

build_and_install
wipe_dir neighbours
RUN=$(run_dir neighbours)
trap 'wipe_dir neighbours' EXIT

# A copy that the server's user can read, and the libraries the tests load.
TESTS=$RUN/tests
as_server mkdir "$TESTS"
tar -C "$source_tests" -cf - . | (cd "$TESTS" && as_server tar -xf - --no-same-owner)
as_server gcc -O2 -fPIC -shared -I"$("$PG_CONFIG" --includedir-server)" \
	-o "$TESTS/regress.so" "$TESTS/regress.c" 2>"$LOG/neighbours-build.log" ||
	{ cat "$LOG/neighbours-build.log" >&2; die "regress.c does not compile"; }
for lib in refint autoinc; do
	as_server cp "$("$PG_CONFIG" --pkglibdir)/$lib.so" "$TESTS" || die "contrib/spi is not installed"
done

cluster_start "$RUN" "search_path = '\"\$user\", public, stream'"

# results NAME OPTION...: runs all tests; what they wrote is in $RUN/NAME/results.
results()
{
	local name=$1
	shift

	as_server mkdir "$RUN/$name"
	(cd "$RUN/$name" &&
		as_server "$PGXS_SRC/test/regress/pg_regress" --bindir="$BINDIR" --host="$RUN" --port=5432 \
			--user=postgres --inputdir="$TESTS" --outputdir="$RUN/$name" --dlpath="$TESTS" \
			--schedule="$TESTS/parallel_schedule" --max-concurrent-tests=20 "$@") \
		>"$LOG/neighbours-$name.log" 2>&1 || true
	[ "$(find "$RUN/$name/results" -name '*.out' | wc -l)" -gt 150 ] ||
		{ tail -n 20 "$LOG/neighbours-$name.log" >&2; die "the tests did not run"; }
}

results without
results with --load-extension=stream

cd "$RUN"
diff -r -U3 without/results with/results >"$LOG/neighbours.diffs" || true
cat "$LOG/neighbours.diffs"

skip=()
for t in $LISTS; do skip+=("--exclude=$t.out"); done
diff -rq "${skip[@]}" without/results with/results || die "results differ"
echo "ok neighbours - $(find with/results -name '*.out' | wc -l) results, the same but for $LISTS"
