#!/bin/bash
# Prints the pg_config of a server built with assertions.  It has the major version of
# the server that PG_CONFIG names.  Messages go to stderr.  The exit status is 77 where
# Debian's source cannot be had.
#
# The server is built from Debian's source once and kept outside the checkout.  A new
# minor version of Debian's server, or a change to this script, has it built again.
# It can be copied and works in any folder, with the libpq of the system.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"

version=$("$PG_CONFIG" --version | sed 's/[^0-9]*\([0-9.]*\).*/\1/')
package=postgresql-${version%%.*}
dir=${XDG_CACHE_HOME:-$HOME/.cache}/stream-$package
made_by="$version $(cksum <"$ROOT/test/fetch/assert-server.sh")"

build()
{
	unset MAKEFLAGS MAKELEVEL		# its makefiles must not notice that `make test` calls them
	cd source && ./configure --prefix="$dir" --enable-cassert --enable-debug --enable-tap-tests \
		--disable-rpath --without-icu --without-readline --without-zlib CFLAGS='-O1 -g1' \
		CPPFLAGS='-DCOPY_PARSE_PLAN_TREES -DWRITE_READ_PARSE_PLAN_TREES' &&
		make -s -j"$(nproc)" install
}

mkdir -p "${dir%/*}"
exec 9>"$dir.lock"
flock 9
if [ "$(cat "$dir/made-by" 2>/dev/null)" != "$made_by" ]; then
	echo "# building a server with assertions" >&2
	rm -rf "$BUILD/assert-server"
	mkdir "$BUILD/assert-server" && cd "$BUILD/assert-server"
	fetch_source "$package" >"$LOG/assert-server.log" 2>&1 </dev/null ||
		{ echo "skipped: Debian's source of $package cannot be had" >&2; exit 77; }
	rm -rf "$dir"
	build >>"$LOG/assert-server.log" 2>&1 </dev/null ||
		{ tail -n 30 "$LOG/assert-server.log" >&2; die "no server with assertions"; }
	rm -rf "$BUILD/assert-server"
	echo "$made_by" >"$dir/made-by"
fi
echo "$dir/bin/pg_config"
