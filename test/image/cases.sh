#!/bin/bash
# Runs as root inside a container of run.sh.
#
#	cases.sh server			initializes the server image with each kind of init script
#	cases.sh extension		loads the extension image, which is mounted into the base image
set -euo pipefail

export POSTGRES_USER=admin POSTGRES_DB=shop POSTGRES_PASSWORD=secret POSTGRES_INITDB_ARGS=--no-sync
INIT=/docker-entrypoint-initdb.d
USE="SELECT stream.xadd('orders', '{\"amount\": 12}');"

# The container shares the host's network.
free_port()
{
	perl -MIO::Socket::INET -e \
		'print IO::Socket::INET->new(Listen => 1, LocalAddr => "127.0.0.1")->sockport'
}
PGPORT=$(free_port) REDIS_PORT=$(free_port)
export PGPORT REDIS_PORT

as_postgres() { setpriv --reuid=postgres --regid=postgres --init-groups "$@"; }
query() { psql -XAtq -U admin -d shop -c "$1"; }
port_is_open() { redis-cli -p "$REDIS_PORT" PING &>/dev/null; }

fail()
{
	tail -n 20 /tmp/server.log
	echo "not ok - $1"
	exit 1
}

# is ACTUAL EXPECTED NAME
is()
{
	[ "$1" = "$2" ] || fail "$3: \"$1\" instead of \"$2\""
	echo "ok - $3"
}

stop()
{
	[ ! -f "$PGDATA/postmaster.pid" ] || as_postgres pg_ctl -s stop
	wait
}

# start [OPTION...]: waits for the final server, which is the first to accept TCP connections.
start()
{
	local deadline=$((SECONDS + 300))

	as_postgres docker-entrypoint.sh -c fsync=off -c "stream.redis_port=$REDIS_PORT" \
		-c stream.redis_database=shop "$@" &>/tmp/server.log &
	until pg_isready -q -h localhost && port_is_open; do
		kill -0 $! 2>/dev/null || fail "the entrypoint has exited"
		[ $SECONDS -lt $deadline ] || fail "the server does not start"
		sleep 0.2
	done
}

# initialize FILE [OPTION...]: starts a new cluster, with the standard input as its init script.
initialize()
{
	install -m 755 /dev/stdin "$INIT/$1"
	stop
	rm -rf "$PGDATA"
	start "${@:2}"
	rm "$INIT/$1"
}

orders() { query "SELECT stream.xlen('orders')"; }

add_through_port()
{
	query "CREATE ROLE shop LOGIN PASSWORD 'secret';
		GRANT EXECUTE ON PROCEDURE stream.redis_serve TO shop;
		GRANT INSERT ON stream.streams TO shop"
	is "$(redis-cli --no-auth-warning -u "redis://shop:secret@localhost:$REDIS_PORT" \
		XADD clicks 1-1 amount 12)" 1-1 "a Redis client adds an entry"
}

test_server()
{
	echo "$USE" | tee $INIT/{0-a,00_a,0000_a,0001-a}.sql >/dev/null
	initialize init.sql <<<"CREATE EXTENSION IF NOT EXISTS stream; $USE"
	rm $INIT/0*a.sql
	is "$(orders)" 5 "init scripts of any name use the extension"
	is "$(query 'SHOW stream.max_handlers')" 8 "the recommended settings apply"
	stop
	start
	is "$(orders)" 5 "a second start keeps the entries"
	is "$(query 'CREATE EXTENSION stream' 2>&1)" 'ERROR:  extension "stream" already exists' \
		"the final server refuses a second creation"

	pg_dump -U admin -Fc -f /tmp/archive shop
	pg_dump -U admin shop | gzip >/tmp/dump
	initialize dump.sql.gz </tmp/dump
	is "$(orders)" 5 "an init script restores a dump"

	initialize restore.sh <<-'SCRIPT'
		#!/bin/bash -e
		pg_restore -U admin -d shop --exit-on-error /tmp/archive
	SCRIPT
	is "$(orders)" 5 "an init script restores an archive that lies elsewhere"

	initialize tables.sql <<<"CREATE EXTENSION stream; $USE"
	is "$(orders)" 1 "an init script creates the extension without IF NOT EXISTS"

	initialize tables.sql <<<$'CREATE EXTENSION\n\tstream;'"$USE"
	is "$(orders)" 1 "or with a statement on two lines"

	initialize extensions.sh <<-'SCRIPT'
		#!/bin/bash -e
		for name in pgcrypto stream; do psql -U admin -d shop -c "CREATE EXTENSION $name"; done
	SCRIPT
	is "$(orders)" 0 "or in a shell loop"

	echo "$USE" >$INIT/use.sql
	initialize README.md <<<'The image runs CREATE EXTENSION stream for us.'
	is "$(orders)" 1 "a README that mentions the statement changes nothing"

	initialize probe.sh <<-'SCRIPT'
		#!/bin/bash -e
		createdb -U admin other
		psql -U admin -d other -c 'CREATE EXTENSION stream'
		psql -At -U admin -d other -c 'SHOW stream.redis_port' >/tmp/port
		redis-cli -p "$REDIS_PORT" PING || echo refused >>/tmp/port
	SCRIPT
	rm $INIT/use.sql
	is "$(xargs </tmp/port)" "0 refused" "the Redis port is closed during initialization"
	is "$(orders)" 1 "scripts use the extension in the first database, and create it in a second"
	add_through_port

	stop
	rm -rf "$PGDATA"
	echo "CREATE EXTENSION stream VERSION '0.1.0';" >$INIT/old.sql
	as_postgres timeout --foreground 300 docker-entrypoint.sh -c fsync=off &>/tmp/server.log &&
		fail "the entrypoint has ignored a VERSION clause"
	grep -q 'cannot create version "0.1.0"' /tmp/server.log || fail "another error"
	echo "ok - a VERSION clause that cannot be honoured stops the container"
}

# PostgreSQL 17 has no extension_control_path, so the files are linked into the server.
test_extension()
{
	ln -s /extensions/stream/share/extension/* "/usr/share/postgresql/$PG_MAJOR/extension"
	ln -s /extensions/stream/lib/* "/usr/lib/postgresql/$PG_MAJOR/lib"
	initialize init.sql -c shared_preload_libraries=stream <<<"CREATE EXTENSION stream; $USE"
	is "$(orders)" 1 "the files of the extension image work in the base image"
	add_through_port
}

install -d -o postgres /var/run/postgresql
trap stop EXIT
"test_$1"
