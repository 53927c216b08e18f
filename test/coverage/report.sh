#!/bin/bash
# Turns the counts of the stage coverage into the report in build/coverage-report.
#
#	test/coverage/report.sh TREE PG_CONFIG		the stage's copy of the tree, and its server
set -euo pipefail
source "$(dirname "$0")/../lib.sh"

tree=$1 server=$2 report=$BUILD/coverage-report

rm -rf "$report"
mkdir "$report"
cd "$tree"
find src -name '*.gcda' -delete
STREAM_COVERAGE_DUMP=1 LD_PRELOAD=$tree/stream.so "${server%/*}/postgres" --version
STREAM_COVERAGE_DUMP=1 ./stream_listener

lcov --quiet --capture --directory . --include "$tree/src/*" --output-file "$report/objects.info" \
	2>"$LOG/lcov.log" || die "$(tail "$LOG/lcov.log")"
lcov --quiet --add-tracefile "$report/objects.info" --output-file "$report/stream.info"
rm "$report/objects.info"
genhtml --quiet --prefix "$tree/src" --output-directory "$report/html" "$report/stream.info"
"$ROOT/test/coverage/summary.py" "$report"
echo "The report is in ${report#"$ROOT"/}."
