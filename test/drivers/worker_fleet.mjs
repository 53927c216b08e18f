// The five workers of test/t/workers_logins.pl.  The argument says what their handlers leave in a
// session.  They print the errors of jobs.
import pg from 'pg';
import { work } from 'pg-stream-worker';

const leaves = process.argv[2];
const onError = (error, id) => id && console.log(error);

async function handle({ db, stream, id }) {
	if (leaves === 'tenant') await db.query(`SET app.tenant = ${stream}`);
	await db.query({
		name: leaves === 'statement' ? 'finish' : undefined,
		text: `INSERT INTO done VALUES ('${stream}', $1)`, values: [id],
	});
}

for (let worker = 0; worker < 5; worker++) {
	const pool = new pg.Pool();

	for (let n = 1; n <= 25; n++) {
		work(pool, `q${n}`, 'g', { transactional: true, concurrency: 4, onError }, handle);
	}
}
