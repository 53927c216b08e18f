// The Node worker of features/workers.sql.  Its arguments are the groups, and it prints its errors.
const { Pool } = require('pg');
const { work } = require(`${process.env.STREAM_CLIENTS}/node`);

const pool = new Pool({ max: 1, connectionTimeoutMillis: 60_000 });
const onError = (error) => console.log(JSON.stringify([error.code, error.message]));

const workers = process.argv.slice(2).map((group) => {
	const mode = group === 'transactional' ? { transactional: true, batch: 3 } : { concurrency: 3 };

	return work(pool, 'library', group, { ...mode, onError }, ({ id, text, attempt, db }) =>
		(db ?? pool).query("CALL library_handle($1, 'node', $2, $3, $4)", [group, id, text, attempt]));
});

async function stop() {
	await Promise.all(workers.map((worker) => worker.stop()));
	process.exit();
}

Promise.all(workers.map((worker) => worker.ready)).catch((error) => stop(onError(error)));
process.stdin.on('end', stop).resume();
