#!/bin/bash
# Prints a Python from conda-forge that has the newest psycopg, Django, SQLAlchemy and asyncpg.
#
# Packages are cached outside the checkout.  The exit status is 77 without micromamba.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
umask 022

command -v micromamba >/dev/null || { echo "micromamba is not installed" >&2; exit 77; }
export MAMBA_ROOT_PREFIX=${XDG_CACHE_HOME:-$HOME/.cache}/stream-conda
prefix=$(run_dir python)/env

# Without a minimum, the solver prefers a newer Python to a newer psycopg.
if ! "$prefix/bin/python" -c 'import psycopg' 2>/dev/null; then
	echo "# installing Python from conda-forge" >&2
	rm -rf "$prefix"
	micromamba create --yes --prefix "$prefix" --override-channels --channel conda-forge \
		'python>=3.11' 'psycopg>=3.3' django sqlalchemy greenlet asyncpg \
		>"$LOG/conda-python.log" 2>&1 </dev/null ||
		{ tail -n 30 "$LOG/conda-python.log" >&2; die "could not install Python"; }
fi
echo "$prefix/bin/python"
