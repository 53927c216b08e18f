#!/bin/bash
# Installs the Node library of the last commit from this checkout's git URL into a new application,
# and then from that application's lock file with an empty cache, as a deployment does.
set -euo pipefail
cd "$(dirname "$0")/../.."

url=git+file://$PWD#$(git rev-parse HEAD)
application=$(mktemp -d)
trap 'rm -rf "$application"' EXIT
cd "$application"

check()
{
	node -e 'assert.equal(typeof require("pg-stream-worker").work, "function")'
	node --input-type=module -e 'import { add, work } from "pg-stream-worker"'
	test -s node_modules/pg-stream-worker/clients/node/dist/index.d.ts
	test ! -e node_modules/pg-stream-worker/src
	test ! -e node_modules/typescript
	echo "ok - $1"
}

echo '{}' >package.json
npm install --prefer-offline --no-audit --no-fund pg "$url"
check "npm install from a git URL"
NODE_ENV=production npm ci --omit=dev --cache "$application/cache" --no-audit --no-fund
check "npm ci for production"
