#!/bin/bash
# Makes build/examples: the Go and Java programs of docs/drivers.md, compiled, and the Node packages
# of docs/guides/tracing.md.
set -euo pipefail
cd "$(dirname "$0")/../.."

root=$PWD
packages=(@sentry/node@10.27.0 @opentelemetry/api@1.9.0 @opentelemetry/sdk-trace-node@2.2.0)

# block LANGUAGE N: prints the page's Nth code block in that language.
block()
{
	awk -v start='```'"$1" -v n="$2" '/^```/ { on = $0 == start && ++seen == n; next } on' \
		"$root/docs/drivers.md"
}

# producer LANGUAGE FILE: prints the file with the page's statement in place of its marker.
producer()
{
	block "$1" 2 | sed '\|// STATEMENT|r /dev/stdin' "$root/test/examples/$2"
}

test/setup.sh examples
mkdir -p build/examples/{worker,producer}
cd build/examples

if [ "$(cat installed 2>/dev/null)" != "${packages[*]}" ]; then
	npm install --prefix . --ignore-scripts --prefer-offline --no-audit --no-fund "${packages[@]}"
	echo "${packages[*]}" >installed
fi

block java 1 >Worker.java
producer java Producer.java >Producer.java
javac -J-XX:TieredStopAtLevel=1 -Xlint:all -Werror ./*.java

block go 1 >worker/main.go
producer go producer.go >producer/main.go
sed -i 's|/pgx/v5|/pgx/v4|' {worker,producer}/main.go # Debian 12 and 13 have no pgx 5
export GOCACHE=$root/build/go/cache GOPATH=/usr/share/gocode GO111MODULE=off
go build -buildvcs=false -ldflags='-s -w' -o bin/ ./worker ./producer
