#!/bin/bash
# Creates the extension before the other init scripts in this folder run, so that they can use it.
#
# A script may create the extension itself without IF NOT EXISTS, and a dump creates its schema.
# Both would fail if the extension existed, so then it is left to them, and to last.sql.
set -eu

other_scripts()
{
	local file

	find -L "$(dirname "$0")" -type f -readable ! -samefile "$0" | while read -r file; do
		case $file in
			*.gz) gzip -dc "$file" ;;
			*.xz) xz -dc "$file" ;;
			*.zst) zstd -dc "$file" ;;
			*) cat "$file" ;;
		esac
		echo
	done
}

if other_scripts | grep -avE '^\s*(--|#)' | grep -aqiE 'create\s+(extension|schema)\s+"?stream\b'
then
	echo 'Another init script creates the extension "stream".'
else
	PGHOST='' PGHOSTADDR='' psql -Xw -U "$POSTGRES_USER" -d "$POSTGRES_DB" \
		-c 'CREATE EXTENSION IF NOT EXISTS stream'
fi
