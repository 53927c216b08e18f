#!/bin/bash
# Prints the pg_config of a private PostgreSQL server from Debian's experimental.
#
#	test/fetch/experimental-server.sh MAJOR-VERSION
#
# The server needs the libraries of sid, and its headers need sid's compiler.  All are unpacked into
# one folder, and the programs are patched to load their libraries from there.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
source "$ROOT/test/fetch/private-apt.sh"

version=${1:?major version of PostgreSQL}
root=$(run_dir "pg$version")/server
pgdir=$root/usr/lib/postgresql/$version
triplet=$(gcc -print-multiarch)

# Unlike a RUNPATH, an RPATH also applies to the libraries that libraries load.
relocate()
{
	local program loader

	while read -r program; do
		loader=$(patchelf --print-interpreter "$program" 2>/dev/null) || continue
		patchelf --set-interpreter "$root$loader" "$program"
		patchelf --force-rpath --set-rpath "$root/usr/lib/$triplet" "$program"
	done < <(find "$pgdir" "$root/usr/libexec/gcc" "$root/usr/bin/$triplet"-* -type f -executable)
	sed -i "s|^CC = .*|CC = $root/usr/bin/$triplet-gcc --sysroot=$root -B$root/usr/bin/|" \
		"$pgdir/lib/pgxs/src/Makefile.global"
}

if [ ! -f "$root/made" ]; then
	"$ROOT/test/setup.sh" patchelf >&2
	echo "# unpacking PostgreSQL $version from Debian's experimental" >&2
	rm -rf "$root"
	mkdir -p "$root/download"
	trap 'tail -n 30 "$LOG/experimental-$version.log" >&2' ERR
	(
		cd "$root/download"
		printf '%s\n' "Package: src:postgresql-$version" 'Pin: release a=experimental' \
			'Pin-Priority: 990' >preferences
		use_suites sid experimental
		unpack_server "$root" "$version" gcc
		ln -s usr/lib usr/lib64 "$root"
		relocate
	) >"$LOG/experimental-$version.log" 2>&1 </dev/null
	rm -rf "$root/download"
	touch "$root/made"
fi
echo "$pgdir/bin/pg_config"
