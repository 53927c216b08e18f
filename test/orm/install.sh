#!/bin/bash
# Makes build/orm, an application with the ORMs and the Node library.  The library is installed as
# the manual says, from a tarball in the application's folder.
set -euo pipefail
cd "$(dirname "$0")/../.."

# The manual has a row for each of Prisma's two clients.  Only the CLI of Prisma 7 generates
# @prisma/client.  The library treats Drizzle before 0.45 specially.
packages=(pg@8.23.1 knex@3.3.0 kysely@0.29.10 drizzle-orm@0.45.4 postgres@4.4.0 sequelize@6.37.8
	drizzle-orm-0.44@npm:drizzle-orm@0.44.7 typeorm@1.1.4 pg-cursor@2.22.1
	{prisma,@prisma/client,@prisma/adapter-pg}@7.10.1 @prisma/orm-postgres@8.1.0)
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
		# The tests copy this folder, and the client does not need the CLI.
		npm uninstall --prefix . --ignore-scripts "${quiet[@]}" prisma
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
npm install --prefix . "${quiet[@]}" pg@8.23.1 @types/pg@8.23.1 @types/node@26.6.13 ./*.tgz
# As in a real application, the ORMs and the worker share one copy of pg.
rm -r node_modules/pg

# One at a time, because the map of the queues holds for a whole program.
for program in *.ts; do
	"$root/clients/node/node_modules/.bin/tsc" --strict --noEmit --skipLibCheck --module nodenext \
		--target esnext --types node "$program"
done
