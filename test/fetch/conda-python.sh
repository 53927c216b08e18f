#!/bin/bash
# Prints a Python from conda-forge that has the newest psycopg, and:
#
#	test/fetch/conda-python.sh				Django, SQLAlchemy, asyncpg and gevent
#	test/fetch/conda-python.sh frameworks		Django 6 and the other frameworks of test/python
#
# They are separate, because asyncpg's builds may not include a Python that Django 6 supports.
# Packages are cached outside the checkout.  The exit status is 77 without micromamba.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"

name=${1:-env}
case $name in
	env) packages=(django sqlalchemy greenlet asyncpg gevent) ;;
	frameworks)
		packages=('django>=6' pymemcache fastapi-core httpx croniter opentelemetry-sdk sentry-sdk)
		;;
	*) die "usage: $0 [frameworks]" ;;
esac

command -v micromamba >/dev/null || { echo "micromamba is not installed" >&2; exit 77; }
export MAMBA_ROOT_PREFIX=${XDG_CACHE_HOME:-$HOME/.cache}/stream-conda
prefix=$(run_dir python)/$name

# Without a minimum, the solver prefers a newer Python to a newer psycopg.
if [ "$(cat "$prefix/packages" 2>/dev/null)" != "${packages[*]}" ] ||
	! "$prefix/bin/python" -c 'import psycopg' 2>/dev/null; then
	echo "# installing Python from conda-forge" >&2
	rm -rf "$prefix"
	mkdir -p "$MAMBA_ROOT_PREFIX"
	flock "$MAMBA_ROOT_PREFIX.lock" micromamba create --yes --prefix "$prefix" \
		--override-channels --channel conda-forge \
		'python>=3.11' 'psycopg>=3.3' "${packages[@]}" >"$LOG/conda-python.log" 2>&1 </dev/null ||
		{ tail -n 30 "$LOG/conda-python.log" >&2; die "could not install Python"; }
	echo "${packages[*]}" >"$prefix/packages"
fi
echo "$prefix/bin/python"
