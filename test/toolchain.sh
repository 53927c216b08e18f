#!/bin/bash
# Fails unless PATH has the GCC and Node.js that a goal of test/setup.sh needs.  Nothing is
# installed, because Debian 12 and 13 have only older ones.
set -euo pipefail

missing=

check_gcc()
{
	local wanted='GCC 16 or later, as gcc (on macOS, a current Clang)'

	gcc -std=gnu23 -E - &>/dev/null <<-'C' || missing+=$'\n    '$wanted
		#if !defined(__clang__) && __GNUC__ < 16
		#error
		#endif
	C
}

check_node()
{
	node -e 'process.exit(Number(parseInt(process.versions.node) < 26))' &>/dev/null &&
		command -v npm >/dev/null || missing+=$'\n    Node.js 26 or later, with npm'
}

# The package and the images can be built with their distribution's compiler.
case $1 in
	docs | font | image | package) ;;
	console | examples) check_node ;;
	test | lint | bench) check_gcc; check_node ;;
	*) check_gcc ;;
esac
[ -z "$missing" ] || { echo "Install these, and put them first in PATH:$missing" >&2; exit 1; }
