#!/bin/bash
# Gives a machine for tests the GCC and Node.js that users have, from conda-forge.  It needs root.
#
#	test/conda-toolchain.sh [ROOT]		into /usr/local, or into that of a root for chroot
set -euo pipefail

root=${1:-}
prefix=/usr/local/toolchain
case $(uname -m) in
	x86_64) platform=linux-64 ;;
	*) platform=linux-$(uname -m) ;;
esac

export MAMBA_ROOT_PREFIX=${XDG_CACHE_HOME:-$HOME/.cache}/stream-conda
mkdir -p "$MAMBA_ROOT_PREFIX"
flock "$MAMBA_ROOT_PREFIX.lock" micromamba create --yes --prefix "$root$prefix" \
	--relocate-prefix "$prefix" --override-channels --channel conda-forge \
	"gcc_impl_$platform=16" nodejs=26 </dev/null

# The extension must be built against the system's libraries, as its server was.
printf '#!/bin/sh\nexec %s --sysroot=/ "$@"\n' "$prefix/bin/$(uname -m)-conda-linux-gnu-gcc" |
	install /dev/stdin "$root/usr/local/bin/gcc"
ln -sf gcc "$root/usr/local/bin/cc"
ln -sf "$prefix"/bin/{node,npm,npx} "$root/usr/local/bin"
