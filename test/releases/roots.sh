#!/bin/bash
# Runs the README's two commands, `make demo` and `make test`, on new machines:
# small roots of Debian that are made for it and removed afterwards.
#
#	test/releases/roots.sh [STATE...]		states: bare libpq 15 17 18 19; the first two if none is named
#	SUITE=trixie ...				another release of Debian than bookworm for these two
#	COMMANDS=demo ...				one of the commands, or another target of the Makefile
#	LOGIN=root ...					as root, not as a user with sudo
#	KEEP=1 ...						the roots stay
#
# A bare machine has git, make, sudo, GCC 16 and Node.js 26.  One with libpq also has Debian's
# server and libpq-dev, but not the server's headers.  A number is a version of PostgreSQL:
# its server and headers, on the release of Debian that has them.
#
# A command fails if it enables a service other than PostgreSQL.  After a whole `make test`, the
# files of the long suite that depend most on the system's packages run too.
#
# What is committed is tried.  STAGES, TESTS and COPT are passed on to make.
# It needs root and micromamba, but no server on this machine.  Logs are in build/log.
set -euo pipefail
cd "$(dirname "$0")/../.."

export SUITE=${SUITE:-bookworm} COMMANDS=${COMMANDS:-demo test} LOGIN=${LOGIN:-user}
[ $# -gt 0 ] || set -- bare libpq
declare -A suites=([bare]=$SUITE [libpq]=$SUITE [15]=bookworm [17]=trixie [18]=sid [19]=experimental)
for state; do
	[ -n "${suites[$state]:-}" ] || { echo "no such state: $state" >&2; exit 1; }
done

# The script runs itself in namespaces: mounts and servers of the roots end with them.
if [ -z "${ROOTS:-}" ]; then
	[ "$(id -u)" -eq 0 ] || { echo "$0 needs root" >&2; exit 1; }
	command -v debootstrap >/dev/null ||
		{ apt-get update && apt-get install -y debootstrap; } >/dev/null
	ROOTS=$(mktemp -dt stream-roots.XXXXXX)
	export ROOTS
	trap 'kill -- -$! 2>/dev/null || true; wait
		if [ -n "${KEEP:-}" ]; then echo "kept: $ROOTS"; exit; fi
		rm -rf --one-file-system "$ROOTS"' EXIT
	set -m						# a process group, to be stopped as a whole
	unshare --pid --fork --kill-child --mount-proc test/releases/roots.sh "$@" </dev/null &
	wait $!
	exit
fi
trap 'exit 1' INT TERM

# The README's commands must work in a path with a space.  The targets for a release need not.
checkout='My Projects/stream'
[[ $COMMANDS != *test-* ]] || checkout=stream

# in_root USER COMMAND: as after a login, so LANG is not set.
in_root() { chroot "$root" su -w STAGES,TESTS,COPT - "$1" -c "$2"; }
add_packages() { in_root root "apt-get update && apt-get install -y --no-install-recommends $*"; }

make_root()
{
	local suite=${suites[$state]} apt=$root/etc/apt

	debootstrap --variant=minbase --include=ca-certificates,git,make,sudo \
		"${suite/experimental/sid}" "$root"
	if [ "$suite" = experimental ]; then		# completes sid; only the server is taken from it
		sed -i 'p; s/ sid / experimental /' "$apt/sources.list"
		printf '%s\n' "Package: src:postgresql-$state" 'Pin: release a=experimental' \
			'Pin-Priority: 990' >"$apt/preferences.d/server"
	fi
	# An installed Debian has this suite too, and Clang 22 comes from it.
	[[ $suite =~ sid|experimental ]] ||
		sed -i "p; s| $suite |-security $suite-security |" "$apt/sources.list"
	# Lists of sid are valid for a week; those of a mirror may be older.
	echo 'Acquire::Check-Valid-Until "false";' >"$apt/apt.conf.d/90mirror"
	mount -t proc proc "$root/proc"
	mount -t tmpfs shm "$root/dev/shm"
	mount -t devpts -o newinstance,ptmxmode=666 devpts "$root/dev/pts"
	# Whom this machine trusts, npm must trust there.
	cp -r /usr/local/share/ca-certificates "$root/usr/local/share"
	in_root root update-ca-certificates
	echo NODE_EXTRA_CA_CERTS=/etc/ssl/certs/ca-certificates.crt >>"$root/etc/environment"
	# Debian's own cluster is not started: it would listen to the network.
	install -m 755 <(printf '#!/bin/sh\nexit 101\n') "$root/usr/sbin/policy-rc.d"
	[[ $COMMANDS == *package* ]] || test/fetch/conda-toolchain.sh "$root"
	case $state in
		libpq) add_packages postgresql libpq-dev ;;
		[0-9]*) add_packages "postgresql-$state" "postgresql-server-dev-$state" ;;
	esac
	if [ "$state" = 19 ]; then		# Debian has no pgTAP for it yet; that of 18 will do
		add_packages postgresql-18-pgtap
		cp "$root"/usr/share/postgresql/{18/extension/pgtap*,19/extension}
	fi
	if [ "$LOGIN" != root ]; then
		in_root root "useradd -m -s /bin/bash $LOGIN"
		echo "$LOGIN ALL=(ALL) NOPASSWD: ALL" >"$root/etc/sudoers.d/$LOGIN"
	fi
	git archive --prefix="$checkout/" HEAD | in_root "$LOGIN" "tar -x"
}

# Prints the services that the root would start at boot, except PostgreSQL.
services()
{
	find "$root/etc" -path '*/multi-user.target.wants/*.service' ! -name postgresql.service \
		-printf '%f\n' | sort
}

no_new_service()
{
	! comm -13 "$root.services" <(services) | sed 's/^/enabled: /' | grep .
}

# run_make NAME ARGUMENTS
run_make()
{
	local log=build/log/root-$state-$1.log started=$SECONDS status=ok

	{ in_root "$LOGIN" "cd '$checkout' && make $2" && no_new_service; } >"$log" 2>&1 ||
		{ status=failed; failed=1; }
	if [ $status = failed ]; then tail -n 30 "$log"; fi
	printf '%-5s make %s: %s, %d s: %s\n' \
		"$state" "$2" $status $((SECONDS - started)) "$(tail -n 1 "$log")"
}

mkdir -p build/log
failed=0
trap 'tail -n 30 "$log"' ERR
for state; do
	root=$ROOTS/$state
	log=build/log/root-$state.log
	(make_root) >"$log" 2>&1
	services >"$root.services"
	for command in $COMMANDS; do run_make "$command" "$command"; done
	if [[ " $COMMANDS " == *" test "* && -z ${STAGES:-}${TESTS:-} ]]; then
		run_make long "test TAP='console monitoring steady workers_node workers_python'"
	fi
done
exit $failed
