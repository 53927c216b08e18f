// add, addMany and drain.
import assert from 'node:assert/strict';
import Knex from 'knex';
import pg from 'pg';
import { add, addMany, drain, Fatal } from 'pg-stream-worker';
import {
	column, pool, start, stream, test, transaction, until, value, write, written,
} from './worker_harness.mjs';

const knex = Knex({ client: 'pg', connection: {} });
const asFunction = async (sql, values) => (await pool.query(sql, values)).rows;
const connections = { pool, knex, function: asFunction, 'query with rows': { query: asFunction } };

const due = () => column('SELECT stream.unpack_text(fields) FROM stream.xrange($1)', stream);
const delayed = () => column(`SELECT stream.unpack_text(fields) || ' in ' ||
		round(extract(epoch FROM due - now()) / 3600) || ' h'
	FROM stream.delayed WHERE stream::text = $1 ORDER BY 1`, stream);

for (const [name, db] of Object.entries(connections)) {
	await test(`${name}: delay, key, replace and addMany`, async () => {
		const first = await add(db, stream, 'once', { key: 'k' });
		assert.equal(await add(db, stream, 'twice', { key: 'k' }), first);
		const list = [{ a: "it's ? $1" }, null, [2], 'x'];
		const ids = await addMany(db, stream, list);
		assert.deepEqual(await addMany(db, stream, []), []);
		assert.deepEqual(await due(), ['once', ...list]);
		assert.deepEqual(await column('SELECT id::text FROM stream.xrange($1)', stream), [first, ...ids]);

		await add(db, stream, 1, { delay: 3_600_000 });
		for (const n of [2, 3]) await add(db, stream, n, { delay: `${n}h`, key: 'kept' });
		for (const n of [4, 5]) await add(db, stream, n, { delay: `${n}h`, key: 'new', replace: true });
		await addMany(db, stream, [6, 7], { at: new Date(Date.now() + 6 * 3_600_000) });
		for (const n of [8, 9]) await add(db, stream, n, { delay: `${n}h`, coalesce: 'last' });
		assert.deepEqual(await delayed(),
			['1 in 1 h', '2 in 2 h', '5 in 5 h', '6 in 6 h', '7 in 6 h', '9 in 8 h']);
	});
}

await test('a pool with binary results gives ids as text, and its worker finds jobs', async () => {
	const on = new pg.Pool({ binary: true });
	const ids = [await add(on, stream, 1), ...await addMany(on, stream, [2])];
	const seen = [];

	assert.deepEqual(ids, await column('SELECT id::text FROM stream.xrange($1)', stream));
	await (await start({ on, untilEmpty: true }, ({ id }) => seen.push(id))).stopped;
	assert.deepEqual(seen, ids);
	await on.end();
});

await test('a key is remembered behind many others', () => transaction(async (client) => {
	await client.query("SELECT stream.xdeclare($1, '{\"idmp_duration\": \"1h\", \"idmp_maxsize\": 2}')", [stream]);
	await client.query('COMMIT');
	for (const key of 'abcdeabcde') await add(client, stream, key, { key });
	assert.deepEqual(await due(), [...'abcde']);
}));

await test('a key holds when the due time has already come', async () => {
	for (const options of [{ delay: 0 }, { delay: 0 }, { at: new Date(0) }, {}, { delay: '1h' }]) {
		await add(pool, stream, 1, { key: 'k', ...options });
	}
	assert.deepEqual([await due(), await delayed()], [[1], []]);
});

await test('a key holds between concurrent transactions, delayed or not', async () => {
	for (const end of ['COMMIT', 'ROLLBACK']) {
		for (const [first, second] of [[0, 0], [0, '1h'], ['1h', 0], ['1h', '1h']]) {
			const key = `${end} ${first} ${second}`;

			await add(pool, stream, 'the stream exists', { key: 'first' });
			await transaction(async (client) => {
				const id = await add(client, stream, key, { key, delay: first });
				const repeated = add(pool, stream, key, { key, delay: second });

				await until(() => value(`SELECT count(*) = 1 FROM pg_stat_activity
					WHERE datname = current_database() AND wait_event_type = 'Lock'`));
				assert.equal(await add(client, stream, key, { key, delay: second }), id);
				await client.query(end);
				assert.equal(await repeated === id, end === 'COMMIT', key);
			});
		}
	}
	await Promise.all(Array.from({ length: 400 }, (_, n) =>
		add(pool, stream, n, { key: `raced ${n >> 2}`, delay: n % 2 ? '1h' : 0 })));
	assert.equal((await due()).length + (await delayed()).length, 1 + 8 + 100);
});

await test('coalesce runs a job while callers always overlap, and after the last', async () => {
	const clients = [await pool.connect(), await pool.connect()];
	const edit = async (n) => {
		await clients[n % 2].query('BEGIN');
		await add(clients[n % 2], stream, n, { coalesce: 'k', delay: 100 });
	};
	let n = 0;

	await add(pool, stream, -1, { coalesce: 'k', delay: 100 });
	await edit(0);
	try {
		await until(async () => {
			const next = edit(++n);
			let added = false;

			next.then(() => { added = true; }, () => {});
			await until(async () => added || await value(`SELECT count(*) = 1 FROM pg_stat_activity
				WHERE datname = current_database() AND wait_event_type = 'Lock'`));
			await clients[(n - 1) % 2].query('COMMIT');
			await next;
			return (await due()).length >= 3;
		});
		await clients[n % 2].query('COMMIT');
	} finally {
		for (const client of clients) client.release(true);
	}
	await until(async () => (await delayed()).length === 0);
	const jobs = await due();
	assert.deepEqual([jobs, jobs.at(-1)], [[...new Set(jobs)].sort((a, b) => a - b), n]);
});

await test('drain works beside another open test, or says why not', async () => {
	for (const in_order of [false, true]) {
		await pool.query("SELECT stream.xgroup_declare($1, 'g', $2)", [stream, { in_order }]);
		await transaction((first) => transaction(async (second) => {
			const run = (db, own) => drain(db, stream, 'g', ({ data }) => assert.equal(data, own));

			await add(first, stream, 1);
			assert.equal(await run(second), 0);
			await add(second, stream, 2);
			if (in_order) await assert.rejects(run(second, 2), /in parallel.*in_order: false/);
			else assert.equal(await run(second, 2), 1);
			assert.equal(await run(first, 1), 1);
		}));
	}
});

const ofTwoKeys = (length) => Array.from({ length }, (_, n) => ({ c: { id: n % 2 }, n }));

for (const policy of [
	{ order_key: 'c.id', in_order: true }, { max_active: 1 }, { rate: 1, rate_period: '1h' },
	{ fair_key: 'c.id', max_active_per_key: 1 },
]) {
	await test(`drain runs all jobs despite ${JSON.stringify(policy)}`, async () => {
		const run = async (db, key) => {
			const seen = [];

			await addMany(db, key, ofTwoKeys(5));
			assert.equal(await drain(db, key, 'g', ({ data }) => seen.push(data.n)), 5);
			assert.deepEqual(seen, [0, 1, 2, 3, 4]);
		};
		const declare = (db, key) => db.query("SELECT stream.xgroup_declare($1, 'g', $2)", [key, policy]);

		await declare(pool, stream);
		await transaction((first) => transaction(async (second) => {
			await run(first, stream);
			await run(second, stream);
			await declare(second, `${stream} new`);
			await run(second, `${stream} new`);
			await add(second, `${stream} new`, 1);
			assert.equal(await drain(second, `${stream} new`, 'g', assert.fail,
				{ policy: { ...policy, paused_until: '2100-01-01' } }), 0);
		}));
	});
}

for (const [max_deliveries, expected] of [[2, [[1], [3]]], [1, [[1, 2], [3]]]]) {
	await test(`in drain, a failed job blocks its key until it is dead: ${max_deliveries}`, () =>
		transaction(async (db) => {
			const policy = { order_key: 'c.id', backoff: ['1h'], max_deliveries };
			const calls = [];

			await addMany(db, stream, ofTwoKeys(4));
			await assert.rejects(drain(db, stream, 'g', () => assert.fail('bad'), { policy }), /bad/);
			await drain(db, stream, 'g', (jobs) => calls.push(jobs.map(({ data }) => data.n)), { size: 9 });
			assert.deepEqual(calls, expected);
		}));
}

for (const size of [1, 3]) {
	await test(`drain finds the oldest jobs far behind a blocked key: ${size}`, () =>
		transaction(async (db) => {
			const policy = { order_key: 'c', backoff: ['1h'] };
			const others = { 5: 'a', 7: 'a', 40: 'b', 300: 'c', 301: 'b' };
			const payloads = Array.from({ length: 320 }, (_, n) => ({ c: others[n] ?? 'x', n }));
			const calls = [];
			const note = (jobs) => calls.push(jobs.map(({ data }) => data.n));

			await addMany(db, stream, payloads);
			await assert.rejects(drain(db, stream, 'g', () => assert.fail('x'), { policy }), /x/);
			await drain(db, stream, 'g', note, { size });
			assert.deepEqual(calls,
				size === 1 ? [[5], [7], [40], [300], [301]] : [[5, 40, 300], [7, 301]]);
		}));
}

await test('a drained job is finished, and keeps its job key', () => transaction(async (db) => {
	const run = () => drain(db, stream, 'g', () => {}, { policy: { order_key: 'c' } });
	const id = await add(db, stream, 1, { key: 'once' });

	assert.equal(await run(), 1);
	assert.equal(await add(db, stream, 1, { key: 'once' }), id);
	assert.equal(await run(), 0);
	await db.query("SELECT stream.xreplay($1, 'g', $2::text)", [stream, id]);
	assert.equal(await run(), 1);
}));

for (const options of [{}, { size: 9, splitOnError: true }]) {
	await test(`in drain, Fatal frees its key: ${JSON.stringify(options)}`, () =>
		transaction(async (db) => {
			const policy = { order_key: 'c', backoff: ['1h'], max_deliveries: 5 };
			const fail = () => Promise.reject(new Fatal('gone'));
			const seen = [];

			await addMany(db, stream, [0, 1, 2].map((n) => ({ c: 1, n })));
			await assert.rejects(drain(db, stream, 'g', fail, { policy, ...options }), Fatal);
			await drain(db, stream, 'g', ({ data }) => seen.push(data.n));
			assert.deepEqual(seen, [1, 2]);
		}));
}

await test('drain runs delayed jobs once they are due', () => transaction(async (client) => {
	const seen = [];
	const run = () => drain(client, stream, 'g', ({ data }) => seen.push(data), { policy: {} });

	await add(client, stream, 3, { delay: '1h' });
	await add(client, stream, 2, { delay: 0 });
	await add(client, stream, 1, { at: new Date(0) });
	assert.deepEqual([await run(), seen], [2, [1, 2]]);
	await client.query('UPDATE stream.delayed SET due = now() WHERE stream = $1', [stream]);
	assert.deepEqual([await run(), await run(), seen], [1, 0, [1, 2, 3]]);
}));

await test('bad arguments add nothing', async () => {
	const at = new Date();
	const tag = Object.assign(() => assert.fail('called'), { unsafe() {} });

	for (const options of [{ runAt: at }, at, 5000, { at: 5 }, { delay: '5' }, { at, delay: 1 },
		{ key: 7 }, { key: '' }, { key: 'k', replace: true }, { delay: 1, replace: true },
		{ coalesce: true }, { coalesce: '' }, { coalesce: 'k', key: 'k' }, { coalesce: 'k' }]) {
		await assert.rejects(add(pool, stream, 1, options), TypeError);
	}
	for (const db of [undefined, 'postgres://', {}, { query: {} }, tag]) {
		await assert.rejects(add(db, stream, 1), /unknown kind/);
	}
	await assert.rejects(addMany(pool, stream, [1], { key: 'k' }), /unknown option "key"/);
	await assert.rejects(addMany(pool, stream, 'ab'), /must be an array/);
	await assert.rejects(addMany(pool, stream, [1, undefined]), /must be JSON/);
	assert.deepEqual([await due(), await delayed()], [[], []]);
});

for (const [name, db] of Object.entries(connections)) {
	await test(`${name}: a job for a misspelt or renamed queue is refused`, async () => {
		await pool.query('SELECT stream.xrename($1, $2)', [stream, `${stream}.renamed`]);
		const refusal = new RegExp(`queue "${stream}" does not exist.*xqueue`);

		for (const options of [{}, { delay: '1h' }, { key: 'k' }, { key: 'k', delay: '1h' },
			{ coalesce: 'k', delay: '1h' }]) await assert.rejects(add(db, stream, 1, options), refusal);
		for (const options of [{}, { delay: '1h' }]) {
			await assert.rejects(addMany(db, stream, [1, 2], options), refusal);
		}
		assert.equal(await value('SELECT stream.xexists($1)', stream), false);
	});
}

await test("drain runs the due jobs in the caller's transaction", async () => {
	await transaction(async (client) => {
		await addMany(client, stream, [1, 2]);
		await add(client, stream, 9, { delay: '1h' });
		assert.equal(await drain(client, stream, 'g', async ({ db, data, group, attempt, signal }) => {
			assert.deepEqual([group, attempt, signal.aborted], ['g', 1, false]);
			await db.query(`BEGIN; INSERT INTO written VALUES (${data}); COMMIT`);
			if (data === 2) await add(db, stream, 3);
		}, { policy: {} }), 3);
		assert.equal((await client.query('TABLE written')).rowCount, 3);
		assert.equal(await drain(client, stream, 'g', assert.fail), 0);
	});
	assert.deepEqual([await written(), await due()], [[], []]);
});

await test('drain undoes a failed job and throws its error', () => transaction(async (client) => {
	await addMany(client, stream, [1, 2]);
	await assert.rejects(drain(client, stream, 'g', async ({ db, data }) => {
		await write(db, data);
		if (data === 2) await db.query('SELECT 1 / 0');
	}, { policy: { backoff: null } }), /division by zero/);
	assert.deepEqual((await client.query('TABLE written')).rows, [{ n: 1 }]);
	assert.equal(await drain(client, stream, 'g', ({ data }) => assert.equal(data, 2)), 1);
}));

await test("each test in a savepoint gets its suite's job afresh, and its own failures count", async () => {
	await pool.query("SELECT stream.xgroup_declare($1, 'g', $2)",
		[stream, { backoff: ['1h'], max_deliveries: 3 }]);
	await transaction(async (client) => {
		const attempts = [];
		const run = () => drain(client, stream, 'g', ({ attempt }) => attempts.push(attempt));
		const id = await add(client, stream, 1);

		for (const fails of [false, false, true, false, false]) {
			await client.query('SAVEPOINT test');
			if (fails) {
				await assert.rejects(drain(client, stream, 'g', () => assert.fail('busy')), /busy/);
				assert.equal(await run(), 0);
				await client.query("SELECT stream.xrun($1, 'g', $2::text[])", [stream, [id]]);
			}
			await run();
			await client.query('ROLLBACK TO test');
		}
		assert.deepEqual(attempts, [1, 1, 2, 1, 1]);
	});
});

await test('drain restores the role after each job', () => transaction(async (client) => {
	const role = async (db) => (await db.query('SHOW role')).rows[0].role;

	await addMany(client, stream, [1, 2]);
	assert.equal(await drain(client, stream, 'g', async ({ db }) => {
		assert.equal(await role(db), 'none');
		await db.query('SET LOCAL ROLE pg_database_owner');
	}, { policy: {} }), 2);
	assert.equal(await role(client), 'none');
}));

await test('drain takes other connections, and needs a transaction and a group', async () => {
	await add(pool, stream, 1);
	await assert.rejects(drain(pool, stream, 'g', assert.fail), /needs a connection with an open transaction/);
	await assert.rejects(knex.transaction((trx) => drain(trx, stream, 'g', assert.fail)), /"g".* does not exist/);
	assert.equal(await knex.transaction((trx) =>
		drain(trx, stream, 'g', ({ db, data }) => db('written').insert({ n: data }), { policy: {} })), 1);
	assert.deepEqual(await written(), [1]);
});

await Promise.all([pool.end(), knex.destroy()]);
