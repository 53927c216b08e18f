#!/bin/bash
# Prints the pg_config of a private PostgreSQL server from conda-forge.
#
#	test/fetch/conda-server.sh MAJOR-VERSION
#
# Packages are cached outside the checkout.  The exit status is 77 without micromamba.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"

version=${1:?major version of PostgreSQL}
command -v micromamba >/dev/null || { echo "micromamba is not installed" >&2; exit 77; }
export MAMBA_ROOT_PREFIX=${XDG_CACHE_HOME:-$HOME/.cache}/stream-conda

# The server has the absolute path of its time zone data compiled in, so it cannot be copied.
# It is installed directly where the server's user can read it.
prefix=$(run_dir "pg$version")/server

# PGXS names conda's compiler.  The old sysroot keeps the library loadable with any glibc.
case $(uname -m) in
	x86_64) platform=linux-64 ;;
	*) platform=linux-$(uname -m) ;;
esac

if [ ! -d "$prefix/lib/pgxs/src/test/perl" ]; then
	echo "# installing PostgreSQL $version from conda-forge" >&2
	rm -rf "$prefix"
	mkdir -p "$MAMBA_ROOT_PREFIX"
	flock "$MAMBA_ROOT_PREFIX.lock" micromamba create --yes --prefix "$prefix" \
		--override-channels --channel conda-forge \
		"postgresql=$version" "gcc_$platform=16" "sysroot_$platform=2.17" \
		>"$LOG/conda-$version.log" 2>&1 </dev/null ||
		{ tail -n 30 "$LOG/conda-$version.log" >&2; die "could not install PostgreSQL $version"; }

	# These come last on the compiler's command line, where they would defeat COPT=-O0.
	sed -i '/^CPPFLAGS = /s/ -O2\| -D_FORTIFY_SOURCE=2//g' "$prefix/lib/pgxs/src/Makefile.global"

	# The package lacks the TAP modules.  Those of the default server work across versions.
	cp -r "$PGXS_SRC/test/perl" "$prefix/lib/pgxs/src/test"
fi
echo "$prefix/bin/pg_config"
