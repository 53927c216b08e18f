#!/bin/bash
# Writes sql/calls_qualified.sql: the calls of sql/calls.sql, with the schema in each name.
# With --check, it fails if that file is out of date.
set -euo pipefail
cd "$(dirname "$0")/../.."

qualified()
{
	echo '-- Generated from calls.sql by test/checks/qualify-calls.sh.'
	sed -E '/^--/d
		s/^(SET search_path = calls), stream/\1/
		s/(SCHEMA|search_path =) calls\b/&_qualified/
		s/\b(x[a-z_]+|fields|fields_from)\(/stream.&/g' sql/calls.sql
}

if [ "${1:-}" != --check ]; then
	qualified >sql/calls_qualified.sql
elif ! qualified | diff -u sql/calls_qualified.sql -; then
	echo "sql/calls_qualified.sql is out of date: run $0" >&2
	exit 1
fi
