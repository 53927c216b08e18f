#!/bin/bash
# Makes build/orm, an application with the ORMs and the Node library.  The library is installed as
# the manual says, from a tarball in the application's folder.
set -euo pipefail
cd "$(dirname "$0")/../.."

# Later versions need a newer Node.js than Debian 12's.
prisma=6.19.0
packages=(pg@8.23.1 knex@3.1.0 kysely@0.27.6 drizzle-orm@0.45.1 postgres@3.4.7 sequelize@6.37.7
	drizzle-orm-0.44@npm:drizzle-orm@0.44.7
	typeorm@0.3.27 pg-cursor@2.15.3 {prisma,@prisma/client,@prisma/adapter-pg}@"$prisma")
quiet=(--prefer-offline --no-audit --no-fund --loglevel=error)
wanted=$(echo "${packages[*]}"; cat test/orm/schema.prisma)
root=$PWD

if [ "$(cat build/orm/installed 2>/dev/null)" != "$wanted" ]; then
	rm -rf build/orm
	mkdir -p build/orm
	cp test/orm/schema.prisma build/orm
	(
		cd build/orm
		npm install --prefix . --ignore-scripts "${quiet[@]}" "${packages[@]}"
		# Generating a client runs no engine, but would download one and report to its makers.
		PRISMA_SCHEMA_ENGINE_BINARY=/bin/true CHECKPOINT_DISABLE=1 \
			node_modules/.bin/prisma generate --no-hints
		# The generated client stands alone.
		rm -r node_modules/{prisma,@prisma/client,effect}
	)
	echo "$wanted" >build/orm/installed
fi

clients/build.sh node
rm -rf build/orm/app
mkdir build/orm/app
cd build/orm/app
cp "$root"/build/packages/pg-stream-worker-*.tgz "$root"/test/orm/{*.mjs,*.ts} \
	"$root/test/drivers/worker_harness.mjs" .
awk '/^```/ { on = $0 == "```ts"; next } on' "$root/docs/clients.md" >>types.ts
npm install --prefix . "${quiet[@]}" pg@8.23.1 @types/pg@8.11.15 @types/node@18.19.130 ./*.tgz
# As in a real application, the ORMs and the worker share one copy of pg.
rm -r node_modules/pg

# One at a time, because the map of the queues holds for a whole program.
for program in *.ts; do
	"$root/clients/node/node_modules/.bin/tsc" --strict --noEmit --skipLibCheck --module node16 \
		--target es2022 --types node "$program"
done
