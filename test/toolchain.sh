#!/bin/bash
# Fails unless PATH has the GCC and Node.js that a goal of test/setup.sh needs.  Nothing is
# installed, because Debian 12 and 13 have only older ones.
set -euo pipefail

missing=

gcc_is_new()
{
	gcc -std=gnu23 -E - &>/dev/null <<-'C'
		#if !defined(__clang__) && __GNUC__ < 16
		#error
		#endif
	C
}

# Conda's GCC searches only its own sysroot, which lacks the server's libraries.  This reads the
# search path, because the headers themselves may not be installed yet.
gcc_sees_system()
{
	local folder

	[[ $OSTYPE == linux* && -d /usr/include ]] || return 0
	while read -r folder; do
		[[ ! $folder -ef /usr/include ]] || return 0
	done < <(gcc -E -v - </dev/null 2>&1)
	return 1
}

check_gcc()
{
	if ! gcc_is_new; then
		missing+=$'\n    GCC 16 or later, as gcc (on macOS, a current Clang)'
	elif ! gcc_sees_system; then
		missing+=$'\n    a GCC that searches /usr/include; see test/fetch/conda-toolchain.sh'
	fi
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
