#!/bin/bash
# Tests wait for what they need, with a deadline; they never sleep for a time
# that is hoped to be long enough.  (pgbench's \sleep, the pace of a load, is none.)
set -euo pipefail
cd "$(dirname "$0")/../.."

found=$(grep -nP '(?<!\\)\b(pg_sleep\w*|u?sleep|setTimeout)\b' -r test/t test/perl test/drivers test/specs test/pgtap sql \
	--include='*.pl' --include='*.pm' --include='*.py' --include='*.js' --include='*.spec' --include='*.sql' || true)

# JavaScript has no other way to pace a poll or to play a slow job.  There a comment that begins
# "Not a wait:", on the line or the one above, says why the test does not depend on the time.
# pg_sleep(3600) needs none: it is a statement that hangs until the test ends it.
found+=$(awk '
	{ line = $0; gsub(/pg_sleep\(3600\)/, "", line) }
	line ~ /(^|[^[:alnum:]_])(pg_sleep[a-z_]*|sleep|setTimeout)\(/ && (above $0) !~ /Not a wait:/ {
		printf "\n%s:%d:%s", FILENAME, FNR, $0
	}
	{ above = $0 }' test/drivers/*.mjs)
if [ -n "$found" ]; then
	echo "$found"
	exit 1
fi
echo "ok waits"
