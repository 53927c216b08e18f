#!/bin/bash
# Prints a folder with Debian 13's Ruby and Rails, for chroot.  The packages are only unpacked, and
# the result is cached in ~/.cache/stream-rails.
set -euo pipefail
. "$(dirname "$0")/../fetch/private-apt.sh"

# The libraries are those of psql and pg_dump, which run.sh takes from the server under test.
PACKAGES="ruby ruby-railties ruby-activerecord ruby-activejob ruby-pg tzdata dash coreutils
	libreadline8t64 liblz4-1 libzstd1"
cache=${XDG_CACHE_HOME:-$HOME/.cache}/stream-rails

if [ "$(cat "$cache/packages" 2>/dev/null)" != "$PACKAGES" ]; then
	umask 022
	rm -rf --one-file-system "$cache/root"
	mkdir -p "$cache"/root/{usr/{bin,lib,lib64},dev,tmp}
	cd "$cache"
	use_suites trixie
	# shellcheck disable=SC2086
	private_apt install --download-only --yes --no-install-recommends $PACKAGES
	ln -s usr/bin usr/lib usr/lib64 root
	for package in archives/*.deb; do
		dpkg-deb --fsys-tarfile "$package" | tar -C root -x --keep-directory-symlink
	done
	rm -rf archives lists ./*.bin
	echo "$PACKAGES" >packages
fi >&2
echo "$cache/root"
