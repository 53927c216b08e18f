#!/bin/bash
# Checks that the sources would compile on Alpine and macOS, in one pass that generates no code.
# For a 32-bit server they must not compile.
#
#	test/checks/check-platforms.sh [FILE...]
#
# For Alpine, the C library's headers are those of musl.  On macOS, int64_t is "long long" while the
# int64 of PostgreSQL 15 to 17 is "long".  A copy of the server's headers gets the same difference,
# the other way round.  From PostgreSQL 18 on they are one type, and only musl is checked.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
cd "$ROOT"
test/setup.sh musl

headers=$(mktemp -d)
trap 'rm -rf "$headers"' EXIT
cp -r "$("$PG_CONFIG" --includedir-server)" "$headers/server"
sed -i 's/define HAVE_LONG_INT_64/define HAVE_LONG_LONG_INT_64/
	s/\(define PG_INT64_TYPE\).*/\1 long long int/
	s/\(define INT64_MODIFIER\).*/\1 "ll"/' "$headers"/server/pg_config*.h

# /usr/include would bring glibc along, so the other libraries are linked one by one.
mkdir "$headers/other" "$headers/arch"
ln -s /usr/include/{openssl,gssapi,gssapi.h,lz4.h,unicode,postgresql/libpq-fe.h} "$headers/other"
multiarch=$(gcc -print-multiarch)
ln -s "/usr/include/$multiarch/openssl" "$headers/arch"

[ $# -gt 0 ] || set -- src/*/*.c
printf '%s\n' "$@" | xargs -P "$(nproc)" -n 20 gcc -fsyntax-only -Wformat -Werror -nostdinc \
	-D_GNU_SOURCE -DSTREAM_VERSION='"0"' -Isrc -I"$headers/server" \
	-isystem "/usr/include/${multiarch/gnu/musl}" -isystem "$(gcc -print-file-name=include)" \
	-isystem "$headers/other" -isystem "$headers/arch"
echo "ok $# files compile with the headers of musl and the integer types of macOS"

sed -i 's/\(define SIZEOF_VOID_P\).*/\1 4/' "$headers/server/pg_config.h"
if errors=$(gcc -E -Isrc -I"$headers/server" src/module/init.c 2>&1 >/dev/null) ||
	[[ $errors != *'needs a 64-bit PostgreSQL'* ]]
then
	die "a 32-bit server is not refused. $errors"
fi
echo "ok a 32-bit server is refused"
