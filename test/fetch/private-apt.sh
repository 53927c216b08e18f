# Unpacks Debian packages that this machine cannot install, from the mirror that apt is set to.
# Sourced by bash.  The functions keep apt's state in the current folder.

# private_apt ARGUMENT...: apt-get for a system without packages, of the architecture $ARCH.
private_apt()
{
	local arch=${ARCH:-$(dpkg --print-architecture)}

	apt-get -o Dir::Etc::sourcelist="$PWD/sources" -o Dir::Etc::sourceparts=/dev/null \
		-o Dir::Etc::preferences="$PWD/preferences" -o Dir::Etc::preferencesparts=/dev/null \
		-o Dir::State::lists="$PWD/lists" -o Dir::State::status=/dev/null -o Dir::Cache="$PWD" \
		-o APT::Architecture="$arch" -o APT::Architectures="$arch" \
		-o Acquire::Languages=none -o Acquire::Retries=3 "$@"
}

own_suite()
{
	(. /etc/os-release; echo "$VERSION_CODENAME")
}

# use_suites SUITE...
use_suites()
{
	local mirror suite options='signed-by=/usr/share/keyrings/debian-archive-keyring.gpg'

	mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI)' \
		"Release: $(own_suite)" | sed -n 1p)
	# Lists of sid are valid for a week; those of a mirror may be older.
	for suite; do
		echo "deb [$options check-valid-until=no] $mirror $suite main"
	done >sources
	mkdir -p lists/partial archives/partial
	private_apt update
}

# unpack_server ROOT MAJOR-VERSION [PACKAGE...]: with all that the extension needs to compile.
unpack_server()
{
	local root=$1 version=$2 package
	shift 2

	private_apt install --download-only --yes --no-install-recommends \
		"postgresql-$version" libc6-dev libpq-dev libssl-dev libkrb5-dev liblz4-dev "$@"
	# Without its dependencies, which are mostly LLVM.
	private_apt download "postgresql-server-dev-$version"
	for package in archives/*.deb ./*.deb; do dpkg-deb --extract "$package" "$root"; done
}
