#!/bin/bash
# A stand-in for the entrypoint of the official postgres image, with only what cases.sh needs.
# Its arguments are server options without spaces.
set -euo pipefail

if [ ! -f "$PGDATA/PG_VERSION" ]; then
	initdb --no-sync -U "$POSTGRES_USER"
	pg_ctl start -o "$* -c listen_addresses=''"
	createdb -U "$POSTGRES_USER" "$POSTGRES_DB"
	for script in /docker-entrypoint-initdb.d/*; do
		case $script in
			*.sh) "$script" ;;
			*.sql | *.sql.gz)
				gzip -dcf "$script" | psql -v ON_ERROR_STOP=1 "$POSTGRES_DB" "$POSTGRES_USER"
				;;
		esac
	done
	pg_ctl stop
fi
exec postgres "$@"
