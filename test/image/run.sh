#!/bin/bash
# Builds both images of packaging/Dockerfile with buildah, and runs them.  It needs root, but no
# container engine or registry: debootstrap creates a stand-in for the official postgres image.
#
#	ENTRYPOINT=FILE ...		test with this docker-entrypoint.sh instead of ./entrypoint.sh
#	COPT=-O0 ...			compiler flags, which are recorded when the base is created
#
# The base and the layers are cached in ~/.cache/stream-image.  The log is build/log/image.log.
set -euo pipefail
cd "$(dirname "$0")/../.."
[ "$(id -u)" -eq 0 ] || { echo "$0 needs root" >&2; exit 1; }
umask 022

PG=17		# the version in Debian 13
cache=${XDG_CACHE_HOME:-$HOME/.cache}/stream-image
entrypoint=${ENTRYPOINT:-test/image/entrypoint.sh}
log=build/log/image.log
export BUILDAH_ISOLATION=chroot

buildah() { command buildah --root "$cache/storage" --runroot "$cache/run" "$@"; }
have_image() { buildah inspect --type image "$1" &>/dev/null; }

create_debian()
{
	local container root

	container=$(buildah from scratch)
	root=$(buildah mount "$container")
	debootstrap --variant=minbase trixie "$root"
	echo force-unsafe-io >"$root/etc/dpkg/dpkg.cfg.d/unsafe-io"
	buildah run "$container" sh -ec "
		export DEBIAN_FRONTEND=noninteractive
		mkdir /etc/postgresql-common /docker-entrypoint-initdb.d
		echo 'create_main_cluster = false' >/etc/postgresql-common/createcluster.conf
		apt-get install -y --no-install-recommends postgresql-$PG locales redis-tools xz-utils zstd
		apt-get clean
		localedef -i en_US -f UTF-8 en_US.UTF-8"
	buildah config --env PG_MAJOR=$PG --env PGDATA=/var/lib/postgresql/data --env LANG=en_US.utf8 \
		--env "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/usr/lib/postgresql/$PG/bin" \
		--env "COPT=${COPT:-}" "$container"
	buildah commit --rm "$container" debian-postgres
}

create_base()
{
	local name container

	have_image debian-postgres || create_debian
	name=base-$(cksum <"$entrypoint" | cut -d ' ' -f 1)
	if ! have_image "$name"; then
		container=$(buildah from --pull-never debian-postgres)
		buildah copy --chmod 755 "$container" "$entrypoint" /usr/local/bin/docker-entrypoint.sh
		buildah commit --rm "$container" "$name"
	fi
	buildah tag "$name" "localhost/postgres:$PG-trixie"
}

# From a copy without object files, whose changes would invalidate the cached layers.
build_images()
{
	local build=(buildah build --pull-never --layers --build-arg "PG=$PG"
		-f "$cache/context/packaging/Dockerfile")

	rm -rf "$cache/context"
	mkdir "$cache/context"
	tar -cf - --exclude='*.[od]' Makefile stream.control LICENSE packaging src |
		tar -C "$cache/context" -xf -
	"${build[@]}" -t postgres-stream "$cache/context"
	"${build[@]}" -t stream-extension --target extension "$cache/context"
}

# run_cases IMAGE KIND [BUILDAH-OPTION...]
run_cases()
{
	local container

	container=$(buildah from --pull-never "$1")
	buildah copy --quiet "$container" test/image/cases.sh /cases.sh
	buildah run "${@:3}" "$container" /cases.sh "$2" </dev/null
}

mkdir -p "$cache" build/log
trap 'buildah rm --all >/dev/null' EXIT
for step in create_base build_images; do
	echo "# ${step/_/ }"
	# As a job, since set -e would not apply to the left side of ||.
	$step >"$log" 2>&1 </dev/null &
	wait $! || { tail -n 30 "$log" >&2; exit 1; }
done

run_cases postgres-stream server
volume=$(buildah mount "$(buildah from --pull-never stream-extension)")
run_cases "localhost/postgres:$PG-trixie" extension --volume "$volume:/extensions/stream:ro"
