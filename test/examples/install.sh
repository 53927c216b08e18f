#!/bin/bash
# Makes build/examples: the Go and Java programs of clients/examples, compiled, and the Node
# packages that its tracing wrappers need.
set -euo pipefail
cd "$(dirname "$0")/../.."

root=$PWD
# OpenTelemetry's SDK accepts its API only below 1.10.
packages=(@sentry/node@11.32.0 @opentelemetry/api@1.9.1 @opentelemetry/sdk-trace-node@2.12.2)

# producer LANGUAGE FILE: prints the file with the manual's statement in place of its marker.
producer()
{
	awk -v start='```'"$1" '/^```/ { on = $0 == start; next } on' "$root/docs/drivers.md" |
		sed '\|// STATEMENT|r /dev/stdin' "$root/test/examples/$2"
}

test/setup.sh examples
mkdir -p build/examples/{worker,producer}
cd build/examples

if [ "$(cat installed 2>/dev/null)" != "${packages[*]}" ]; then
	npm install --prefix . --ignore-scripts --prefer-offline --no-audit --no-fund "${packages[@]}"
	echo "${packages[*]}" >installed
fi

cp "$root/clients/examples/drivers/Worker.java" .
producer java Producer.java >Producer.java
javac -J-XX:TieredStopAtLevel=1 -Xlint:all -Werror ./*.java

cp "$root/clients/examples/drivers/worker.go" worker/main.go
producer go producer.go >producer/main.go
sed -i 's|/pgx/v5|/pgx/v4|' {worker,producer}/main.go # Debian 12 and 13 have no pgx 5
export GOCACHE=$root/build/go/cache GOPATH=/usr/share/gocode GO111MODULE=off
go build -buildvcs=false -ldflags='-s -w' -o bin/ ./worker ./producer
