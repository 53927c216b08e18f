#!/bin/bash
# Prints the pg_config of a private PostgreSQL server for arm64, of the default server's version.
#
# Debian's packages are unpacked into one folder.  Each program is replaced by a script that runs it
# under QEMU, so the kernel needs no handler for foreign programs.  PGXS gets a cross compiler.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
source "$ROOT/test/fetch/private-apt.sh"

version=$("$PG_CONFIG" --version | sed 's/[^0-9]*\([0-9]*\).*/\1/')
root=$(run_dir arm64)/server
pgdir=$root/usr/lib/postgresql/$version

# The programs find each other, and their files, by the name under which they were started.
emulate()
{
	local program libgcc compiler

	for program in "$pgdir"/bin/* "$pgdir"/lib/pgxs/src/test/{regress,isolation}/*; do
		[ "$(head -c 4 "$program")" = $'\x7fELF' ] || continue
		mv "$program" "$program.arm64"
		printf '#!/bin/sh\nexec qemu-aarch64 -L "%s" -0 "$0" "$0.arm64" "$@"\n' "$root" >"$program"
		chmod +x "$program"
	done
	libgcc=$(aarch64-linux-gnu-gcc -print-libgcc-file-name)
	compiler="clang-22 --target=aarch64-linux-gnu --sysroot=$root --gcc-install-dir=${libgcc%/*}"
	# The server's warning flags were chosen for GCC.
	sed -i -e "s|^CC = .*|CC = $compiler|" \
		-e '/^CFLAGS = /s/$/ -Wno-unknown-warning-option -Wno-cast-function-type-strict/' \
		"$pgdir/lib/pgxs/src/Makefile.global"
}

"$ROOT/test/setup.sh" arm64 >&2
if [ ! -f "$pgdir/made" ]; then
	echo "# unpacking PostgreSQL $version for arm64" >&2
	rm -rf "$root"
	mkdir -p "$root/download"
	trap 'tail -n 30 "$LOG/arm64-server.log" >&2' ERR
	(
		cd "$root/download"
		ARCH=arm64
		use_suites "$(own_suite)"
		unpack_server "$root" "$version"
		[ -e "$root/lib" ] || ln -s usr/lib "$root"
		emulate
	) >"$LOG/arm64-server.log" 2>&1 </dev/null
	rm -rf "$root/download"
	touch "$pgdir/made"
fi
echo "$pgdir/bin/pg_config"
