#!/bin/bash
# Gives a machine for tests the GCC and Node.js that users have, from conda-forge.  It needs root.
#
#	test/fetch/conda-toolchain.sh [ROOT]		into /usr/local, or into that of a root for chroot
set -euo pipefail

root=${1:-}
gcc=/usr/local/conda/gcc node=/usr/local/conda/node
case $(uname -m) in
	x86_64) platform=linux-64 ;;
	*) platform=linux-$(uname -m) ;;
esac

export MAMBA_ROOT_PREFIX=${XDG_CACHE_HOME:-$HOME/.cache}/stream-conda
mkdir -p "$MAMBA_ROOT_PREFIX"

# create PREFIX PACKAGE
create()
{
	flock "$MAMBA_ROOT_PREFIX.lock" micromamba create --yes --prefix "$root$1" \
		--relocate-prefix "$1" --override-channels --channel conda-forge "$2" </dev/null
}

# Apart, because what this GCC links looks in its prefix first, and Node.js brings an OpenSSL.
create $gcc "gcc_impl_$platform=16"
create $node nodejs=26

# The extension must be built against the system's libraries, as its server was.
tools=$gcc/bin/$(uname -m)-conda-linux-gnu
printf '#!/bin/sh\nexec %s --sysroot=/ "$@"\n' "$tools-gcc" |
	install /dev/stdin "$root/usr/local/bin/gcc"
ln -sf "$tools-gcov" "$root/usr/local/bin/gcov"
ln -sf $node/bin/{node,npm,npx} "$root/usr/local/bin"
