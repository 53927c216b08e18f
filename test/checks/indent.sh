#!/bin/bash
# Lays out the C sources as PostgreSQL's are, with its pgindent.
#
#	test/checks/indent.sh [PGINDENT-OPTION...] [FILE...]	files are named from the top of the checkout
#
# pgindent is built from Debian's source of PostgreSQL once and kept outside the checkout.
# Besides PostgreSQL's types it must know those that the sources define.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"

dir=${XDG_CACHE_HOME:-$HOME/.cache}/stream-pgindent

build()
{
	fetch_source postgresql-18 forky && cd source/src/tools &&
		gcc -O2 -w -I"$("$PG_CONFIG" --includedir-server)" -o pgindent/pg_bsd_indent pg_bsd_indent/*.c \
			-L"$("$PG_CONFIG" --libdir)" -L"$("$PG_CONFIG" --pkglibdir)" -lpgport &&
		mkdir -p "${dir%/*}" && mv -T pgindent "$dir"
}

if [ ! -d "$dir" ]; then
	echo "# building pgindent" >&2
	rm -rf "$BUILD/pgindent"
	mkdir "$BUILD/pgindent"
	(cd "$BUILD/pgindent" && build) >"$LOG/pgindent.log" 2>&1 </dev/null ||
		{ tail -n 30 "$LOG/pgindent.log" >&2; die "no pgindent"; }
	rm -rf "$BUILD/pgindent"
fi

cd "$BUILD"						# pgindent writes its temporary files here
sources=(../src ../test/unit ../test/fuzz)
options=() files=()
for arg; do
	case $arg in
		-*) options+=("$arg") ;;
		/*) files+=("$arg") ;;
		*) files+=("../$arg") ;;
	esac
done
[ ${#files[@]} -gt 0 ] || files=("${sources[@]}")
types=$(find "${sources[@]}" -name '*.[ch]' -exec cat {} + |
	perl -0777 -ne 'print "$1\n" while /^typedef [^;{(]*(?:\{.*?^\} |\(\*)?\b(\w+)[;)\[]/gms')
PATH=$dir:$PATH "$dir/pgindent" --indent=../test/checks/indent.pl --typedefs="$dir/typedefs.list" \
	--list-of-typedefs="$types" "${options[@]}" "${files[@]}"
