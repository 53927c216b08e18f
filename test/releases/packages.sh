#!/bin/bash
# Checks the package that `make package` has built, installs it, and runs the SQL tests and
# the statements of the README on it.
#
# It installs into the system, so let it run on a new machine with Debian 13:
#
#	COMMANDS=test-package test/releases/roots.sh 17
set -euo pipefail
cd "$(dirname "$0")/../.."

version=$(dpkg-parsechangelog --show-field Version)
packages=(../postgresql-*-stream_"${version}"_*.deb)
sudo=
[ "$(id -u)" -eq 0 ] || sudo=sudo

$sudo env DEBIAN_FRONTEND=noninteractive \
	apt-get install -y --no-install-recommends lintian "${packages[@]}"
lintian --fail-on error,warning ../postgresql-stream_"${version}"_*.changes
debian/tests/installcheck
debian/tests/readme
