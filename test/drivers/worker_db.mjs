// The db of a transactional handler.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { mock } from 'node:test';
import { format } from 'node:util';
import pg from 'pg';
import { add, addMany, drain } from 'pg-stream-worker';
import {
	column, dead, declared, errors, finished, gate, pool, start, stream, test, transaction, until,
	value, write, written,
} from './worker_harness.mjs';

/** Runs one job for each handler in one worker. */
async function run(options, ...handlers) {
	await addMany(pool, stream, [...handlers.keys()]);
	await start({ transactional: true, ...options }, (job) => handlers[job.data](job));
	await finished();
}

/** Runs [handle, statement or number to write] in order, in a separate task for each handle. */
async function interleave(steps) {
	let next = 0;

	await Promise.all([...new Set(steps.map(([handle]) => handle))].map(async (mine) => {
		for (const [i, [handle, sql]] of steps.entries()) {
			if (handle !== mine) continue;
			await until(() => next === i);
			await (Number(sql) ? write(handle, sql) : handle.query(sql)).catch(() => {});
			next++;
		}
	}));
}

await test('what a failed attempt has left running cannot write', async () => {
	const retried = gate();
	let late;

	await run({ policy: { max_deliveries: 2 } }, async ({ db, attempt }) => {
		if (attempt === 1) {
			late = retried.then(() => write(db, 1));
			await Promise.all([late, Promise.reject(new Error('busy'))]);
		}
		retried.open();
		await assert.rejects(late, /attempt has ended/);
		await write(db, 2);
	});
	assert.deepEqual([await written(), errors], [[2], ['busy']]);
});

await test('a write after success is refused and reported', async () => {
	let kept;

	await run({}, ({ db }) => { kept = db; });
	write(kept, 1); // its rejection must not end the process
	assert.match((await new Promise((done) => kept.query('SELECT', done))).message, /has ended/);
	assert.throws(() => kept.query(new pg.Query('SELECT')), /has ended/);
	assert.deepEqual(await written(), []);
	assert.match(errors[0], /has ended/);
});

await test('statements that were not awaited belong to the job', async () => {
	await run({ batch: 2 },
		({ db }) => void write(db, 1).then(() => write(db, 2)),
		({ db }) => void write(db, 3).then(() => void db.query('SELECT 1 / 0')));
	assert.deepEqual([await written(), await dead()], [[1, 2], ['1: error: division by zero (SQLSTATE 22012)']]);
});

await test('db passes for a client, and release and end do nothing', async () => {
	await run({}, async ({ db }) => {
		assert(db instanceof pg.Client);
		assert(!(db instanceof pg.Pool) && !Object.hasOwn(pg.Pool, Symbol.hasInstance));
		assert(await db.connect() instanceof pg.Client);
		db.release();
		await db.end();
		await write(db, 1);
		await db.query({ name: 'named', text: 'INSERT INTO written VALUES ($1)', values: [2] });
		await new Promise((done) => db.query('INSERT INTO written VALUES ($1)', [3], done));
		await new Promise((done) => db.query({ text: 'INSERT INTO written VALUES (4)', callback: done }));
		await new Promise((done) =>
			db.query(new pg.Query('INSERT INTO written VALUES (5)')).on('end', done));
		await add(db, await declared('next'), db.escapeLiteral('x'));
	});
	assert.deepEqual([await written(), errors], [[1, 2, 3, 4, 5], []]);
});

await test("a query's object is read at the call", async () => {
	const reused = { name: 'reused', text: 'INSERT INTO written VALUES ($1)' };

	class Statement {
		#n = 4;
		get text() { return reused.text; }
		get values() { return [this.#n]; }
	}
	await run({}, ({ db }) => Promise.all([
		...[1, 2, 3].map((n) => db.query(Object.assign(reused, { values: [n] }))),
		db.query(Object.freeze(new Statement()))]));
	assert.deepEqual([await written(), errors], [[1, 2, 3, 4], []]);
});

await test('a statement that fails in the driver fails the job, though nobody awaits it', async () => {
	const types = { getTypeParser: () => () => assert.fail('no parser') };

	await run({ batch: 5 }, ...[
		(db) => db.query('INSERT INTO written VALUES ($1)', '1'),
		(db) => db.query({ text: 'SELECT 1', types }),
		(db) => db.query('INSERT INTO written VALUES ($1)', '1', () => {}),
		(db) => db.query(new pg.Query('INSERT INTO written VALUES ($1)', '1')).on('error', () => {}),
		() => {},
	].map((act) => async ({ db, data }) => {
		await write(db, data);
		act(db);
	}));
	assert.deepEqual([await written(), errors.map((error) => /array|no parser/.test(error))],
		[[4], [true, true, true, true]]);
});

await test("a rollback over its own code's write on another handle fails the job", async () => {
	await run({}, async ({ db }) => {
		const other = await db.connect();

		await other.query('BEGIN');
		await write(db, 1);
		await other.query('ROLLBACK');
		await write(db, 2);
	});
	assert.deepEqual(await written(), []);
	assert.match(errors.join(), /would also undo/);
});

const slowly = (act) => pool.query('SELECT').then(act);
const RETURNED = {
	'a generator': [function* () { yield; }, /returned an iterator/],
	'an async generator': [async function* () { yield; }, /returned an iterator/],
	'an array of generators': [() => [1].map(function* () { yield; }), /returned an iterator/],
	'an array of promises': [() => [1, slowly(() => {}), slowly(() => assert.fail('late'))], /late/],
};

for (const [name, [handler, error]] of Object.entries(RETURNED)) {
	for (const mode of [{}, { transactional: true }, { size: 2 }]) {
		await test(`${name} does not finish a job: ${JSON.stringify(mode)}`, async () => {
			await add(pool, stream, 1);
			await transaction((db) => assert.rejects(
				drain(db, stream, 'drained', handler, { policy: {}, size: mode.size }), error));
			await start(mode, handler);
			await finished();
			assert.match((await dead()).join(), error);
		});
	}
}

await test('the promises that a handler returns in an array belong to its job', async () => {
	await run({}, ({ db }) => [1, 2].map((n) => slowly(() => write(db, n))));
	assert.deepEqual([await written(), errors], [[1, 2], []]);
});

await test('a large array of plain values is not awaited one by one', async () => {
	const { allSettled } = Promise;
	const sizes = [];

	// With the whole array, the real function would never return.
	Promise.allSettled = (all) => allSettled.call(Promise, all.slice(0, sizes.push(all.length)));
	try {
		await run({}, ({ db }) => [slowly(() => write(db, 1))].concat(new Array(2 ** 21).fill(0)));
	} finally {
		Promise.allSettled = allSettled;
	}
	assert.deepEqual([await written(), errors, Math.max(...sizes)], [[1], [], 1]);
});

await test('a transaction in one message can be rolled back after a syntax error', async () => {
	await run({}, async ({ db }) => {
		for (const handle of [db, await db.connect()]) {
			await write(db, 1);
			await assert.rejects(handle.query('/* a */ BEGIN; INSERT INTO written VALUES (2); SELEC; COMMIT'),
				{ code: '42601' });
			await handle.query('ROLLBACK');
			const results = await handle.query({ text: 'BEGIN; SELECT 3; COMMIT', rowMode: 'array' });

			assert.deepEqual(results.map(({ rows }) => rows), [[], [[3]], []]);
		}
	});
	assert.deepEqual([await written(), errors], [[1, 1], []]);
});

await test('a cursor that is left open is closed', async () => {
	// The least that pg-cursor does: it keeps the connection until it sends Sync.
	const cursor = {
		submit(connection) { this.close = () => connection.sync(); },
		handleReadyForQuery() {},
	};

	await run({}, ({ db }) => { db.query(cursor); throw new Error('early'); });
	assert.deepEqual(await dead(), ['0: Error: early']);
});

await test('a transaction in the handler is a savepoint', async () => {
	await run({ batch: 10 },
		async ({ db }) => {
			for (const [n, end] of [[1, 'commit'], [2, 'ROLLBACK;'], [3, 'END WORK'], [4, 'abort']]) {
				await db.query(n % 2 ? 'begin' : '/* a /* b */ */ START TRANSACTION READ WRITE');
				await write(db, n);
				await db.query(end);
			}
		},
		async ({ db }) => {
			await db.query('BEGIN; INSERT INTO written VALUES (5); COMMIT');
			throw new Error('undone');
		},
		async ({ db }) => {
			await db.query('BEGIN; SELECT 1 / 0; COMMIT').catch(() => db.query('ROLLBACK'));
			await db.query('BEGIN; SAVEPOINT s; INSERT INTO written VALUES (6); ROLLBACK TO s');
			await write(db, 7);
		},
		({ db }) => db.query('BEGIN ISOLATION LEVEL SERIALIZABLE'),
		({ db }) => Promise.allSettled([db.query('BEGIN'), db.query('BEGIN')]));
	assert.deepEqual(await written(), [1, 3, 7]);
	assert.match((await dead()).join('\n'), /^1: .*undone\n3: .*ISOLATION.*\n4: .*already has a nested/);
});

await test('destroying a handle rolls back its open transaction, and nothing else', async () => {
	await run({}, async ({ db }) => {
		for (const [n, last] of [[1, 'SELECT'], [2, 'COMMIT'], [3, 'ROLLBACK'], [4, 'SELECT']]) {
			const [, other, done] = await new Promise((got) => db.connect((...all) => got(all)));

			other.query('BEGIN');
			write(other, n);
			other.query(last);
			if (n === 4) done(new Error('broken'));
			else other.release(true);
		}
	});
	assert.deepEqual([await written(), errors], [[2], []]);
});

// worker_handlers.py runs the same table.  A step is a connection, and a statement or a number to
// write.  Without `written`, the attempt must fail although the handler catches every error.
// `python` replaces it there, where a savepoint is shared between job.db and an ORM.  `error` is
// part of the message, and `overlaps` marks two open transactions, which only Python may allow.
for (const scenario of JSON.parse(readFileSync(new URL('worker_isolation.json', import.meta.url)))) {
	await test(`isolation: ${scenario.name}`, async () => {
		const expected = !scenario.overlaps && scenario.written;
		const refusal = new RegExp(scenario.overlaps ? 'overlapped'
			: scenario.error ?? "would also undo.*transaction's own handle");

		await run({}, async ({ db }) => {
			const handles = { db, a: await db.connect(), b: await db.connect() };

			await interleave(Array.from(scenario.steps.matchAll(/(\w+) ([^,]+)/g),
				([, name, sql]) => [handles[name], sql]));
		});
		assert.deepEqual([await written(), errors.map((error) => refusal.test(error))],
			expected ? [expected, []] : [[], [true]]);
	});
}

await test('a rollback undoes what any task has run on its handle, as on a connection', async () => {
	await run({}, async ({ db }) => {
		const begun = gate();
		const older = begun.then(() => pool.query('SELECT')).then(() => write(db, 1));

		await db.query('BEGIN');
		await pool.query('SELECT').then(begun.open);
		await Promise.all([older, new Promise((done) => pool.query('SELECT', () => done(write(db, 1))))]);
		await db.query('ROLLBACK');
		await write(db, 2);
	});
	assert.deepEqual([await written(), errors], [[2], []]);
});

// Such a rollback loses nothing, unless the statement has written or locked.
for (const [sql, harmless] of [
	['SELECT count(*), random() FROM written WHERE n IN (1, 2)', true],
	[`/* a comment */ SELECT 'insert into x; y' AS "update" FROM written;`, true],
	['TABLE written FOR UPDATE', false],
	['INSERT INTO written VALUES (1 / 0)', true],
	['WITH w AS (UPDATE written SET n = 1 WHERE n < 0) SELECT', true],
	['INSERT INTO written VALUES (1); SAVEPOINT t; ROLLBACK TO t', false],
	['WITH w AS (INSERT INTO written VALUES (1) RETURNING n) TABLE w', false],
	['SELECT 1; TRUNCATE written', false],
	["SELECT stream.XADD ('beside', stream.pack_text('1'))", false],
	["SELECT pg_notify('beside', '')", false],
]) {
	await test(`a rollback over ${sql} ${harmless ? 'is allowed' : 'fails'}`, async () => {
		const around = (begin, rollback, outer, inner) => async ({ db }) => {
			const handles = [db, await db.connect(), await db.connect()];

			await interleave([[handles[outer], begin], [handles[inner], sql],
				[handles[outer], rollback]]);
			await write(db, 7);
		};

		await run({}, around('BEGIN', 'ROLLBACK', 1, 0), around('BEGIN', 'ROLLBACK', 1, 2),
			around('SAVEPOINT s', 'ROLLBACK TO s', 0, 1));
		assert.deepEqual([await written(), errors.map((error) => /would also undo/.test(error))],
			harmless ? [[7, 7, 7], []] : [[], [true, true, true]]);
	});
}

await test("a refused rollback lets the handler's error through", async () => {
	await run({}, async ({ db }) => {
		const other = await db.connect();

		await interleave([[other, 'BEGIN; SAVEPOINT s'], [db, 1], [other, 'ROLLBACK TO s']]);
		await other.query('ROLLBACK');
		await write(db, 2);
		throw new Error('mine');
	});
	assert.deepEqual([await written(), errors.map((error) => /mine/.test(error))], [[], [true]]);
});

for (const [steps, expected, refusal] of [
	['BEGIN, 1, COMMIT, BEGIN, 2, COMMIT', [1, 2]],
	['1, BEGIN, SELECT 1 / 0, ROLLBACK, 2', [1, 2]],
	['BEGIN, SELECT 1 / 0, COMMIT, ROLLBACK, BEGIN, 1, COMMIT', [1]],
	['BEGIN, 1, ROLLBACK, 2', [], /would also undo/],
	['BEGIN, 1, COMMIT, ROLLBACK', [], /must not ROLLBACK/],
]) {
	await test(`each statement on a new handle: ${steps}`, async () => {
		await run({}, async ({ db }) => {
			for (const sql of steps.split(', ')) {
				const handle = await db.connect();

				await (Number(sql) ? write(handle, sql) : handle.query(sql)).catch(() => {});
			}
		});
		assert.deepEqual([await written(), errors.map((error) => refusal?.test(error))],
			[expected, refusal ? [true] : []]);
	});
}

for (const [begin, undo] of [['BEGIN', 'ROLLBACK'], ['SAVEPOINT s', 'ROLLBACK TO s']]) {
	await test(`a released handle is handed out again: ${begin}`, async () => {
		await run({}, async ({ db }) => {
			for (const sql of [1, begin, 2, undo, 3]) {
				const handle = await db.connect();

				await (Number(sql) ? write(handle, sql) : handle.query(sql));
				handle.release();
			}
		});
		assert.deepEqual([await written(), errors], [[1, 3], []]);
	});
}

await test('a rollback over a cursor fails only if that has written', async () => {
	await run({}, ...['random()', 'lo_create(0)'].map((call) => async ({ db, data }) => {
		const other = await db.connect();

		other.query('BEGIN'); // not awaited, so the cursor runs beside it
		db.query(new pg.Query(`SELECT ${call}`));
		await other.query('ROLLBACK');
		await write(db, data);
	}));
	assert.deepEqual(await written(), [0]);
	assert.match((await dead()).join('\n'), /^1: .*would also undo[^\n]*$/);
});

await test('a savepoint is found on any handle, and behind a released one of its name', async () => {
	await run({},
		async ({ db }) => {
			for (const sql of ['INSERT INTO written VALUES (1)', 'SAVEPOINT s', 'ROLLBACK TO s']) {
				await (await db.connect()).query(sql);
			}
		},
		async ({ db }) => {
			await interleave([[db, 'SAVEPOINT s'], [await db.connect(), 2]]);
			await db.query('SAVEPOINT s; RELEASE SAVEPOINT s; ROLLBACK TO s');
		});
	assert.deepEqual(await written(), [1]);
	assert.match((await dead()).join('\n'), /^1: .*would also undo[^\n]*$/);
});

await test('statements reach pg one at a time and in order', async () => {
	let running = 0;
	let most = 0;

	class Client extends pg.Client {
		query(...args) {
			most = Math.max(most, /written/.test(args[0]) ? ++running : 0);
			return super.query(...args).finally(() => { running = 0; });
		}
	}
	await run({ on: new pg.Pool({ Client }) }, ({ db }) => Promise.all([1, 2, 3].map(() =>
		db.query('INSERT INTO written SELECT count(*) FROM written'))));
	assert.deepEqual([await written(), most], [[0, 1, 2], 1]);
});

await test('the first line of an error has its causes and no row, whatever the length', async () => {
	const refused = Object.assign(new Error('connect 10.0.0.1:80'), { code: 'ECONNREFUSED' });
	const endless = new Error('€'.repeat(600), { cause: new Error('root\nmore') });
	const violate = ({ db, data }) => db.query('INSERT INTO positive VALUES ($1, -1)', ['abc'.repeat(data + 1)]);

	endless.cause.cause = endless;
	await pool.query('CREATE TABLE positive(name text, n int CHECK (n > 0))');
	await run({}, violate, violate,
		() => { throw new TypeError('fetch failed', { cause: new AggregateError([refused], 'all') }); },
		() => { throw endless; });

	const stored = await column("SELECT error FROM stream.xjobs($1, 'g', 'dead') ORDER BY id", stream);
	assert.match(stored[0], /^error: .*"positive_n_check" \(SQLSTATE 23514\)\nDETAIL: .*\(abc, -1\)\.\nSTACK: /);
	assert.match(stored[2], /\nSTACK: [^,]*worker_db\.mjs:\d+/);
	assert.deepEqual(await column(`SELECT DISTINCT stream.error_cause(error) COLLATE "C"
		FROM stream.xjobs($1, 'g', 'dead') ORDER BY 1`, stream), [
		`Error: ${'€'.repeat(71)}; caused by Error: root`,
		'TypeError: fetch failed; caused by AggregateError: all; caused by Error: connect # (code ECONNREFUSED)',
		stored[0].split('\n')[0]]);
});

await test('a message of several lines keeps them all', async () => {
	const lines = 'name\n  required\nemail\n  required';

	await run({},
		() => { throw new Error(`invalid\n${lines}`, { cause: new Error(`form\n${lines}`) }); },
		() => { throw new Error(JSON.stringify([{ error: 'declined' }], null, 2)); });
	assert.deepEqual(await column(`SELECT split_part(error, E'\\nSTACK', 1)
		FROM stream.xjobs($1, 'g', 'dead') ORDER BY id`, stream), [
		'Error: invalid; caused by Error: form\nDETAIL: name required email required',
		'Error: [ { "error": "declined" } ]']);
});

for (const transactional of [false, true]) {
	await test(`an error without a text is stored: transactional ${transactional}`, async () => {
		const bare = Object.assign(Object.create(null), { reason: 'declined' });
		const thrown = [{ value: bare }, { get: assert.fail }].flatMap((property) =>
			['message', 'name', 'stack', 'cause', 'code'].map((name) =>
				Object.defineProperty(new Error('x'), name, property)));
		const logged = [];
		const log = mock.method(console, 'error', (...all) => logged.push(format(...all)));

		await run({ transactional, onError: undefined },
			...thrown.map((error) => () => { throw error; })).finally(() => log.mock.restore());
		assert.deepEqual([(await dead()).length, logged.length], [10, 10]);
		assert.match((await dead())[0], /^0: Error: .*reason: 'declined'/);
	});
}

await test('a long message keeps its end and its code', async () => {
	const error = new Error(`insert\n${'($1), '.repeat(500)} - duplicate key`);

	await run({}, () => { throw Object.assign(error, { code: '23505', severity: 'ERROR' }); });
	assert.match((await dead()).join(), /^0: Error: insert .* - duplicate key \(SQLSTATE 23505\)$/);
});

await test('keywords in strings, comments and function bodies are left alone', async () => {
	await run({}, async ({ db }) => {
		const results = await db.query(`SELECT ';commit' AS "; end", E'\\'; commit', $a$ $$; end $a$;
			-- ; rollback
			DO $$ BEGIN NULL; END $$; PREPARE p AS SELECT 1 AS a$b$;
			CREATE FUNCTION pg_temp.f() RETURNS int BEGIN ATOMIC SELECT CASE WHEN true THEN 1 END; END;
			BEGIN; INSERT INTO written VALUES (1); ROLLBACK; INSERT INTO written VALUES (2)`);
		assert.deepEqual(Object.values(results[0].rows[0]), [';commit', ' $$; end ']);
	});
	assert.deepEqual([await written(), errors], [[2], []]);
});

await test("a handler cannot end the job's transaction, even if it hides the error", async () => {
	const ends = ['ROLLBACK', 'COMMIT', 'SELECT 1; abort; INSERT INTO written VALUES (3)',
		"PREPARE TRANSACTION 'p'", 'BEGIN; COMMIT AND CHAIN'];

	await run({ batch: 10 }, ...ends.map((sql) => async ({ db }) => {
		await write(db, 1);
		await db.query(sql).catch(() => {});
		await write(db, 2).catch(() => {});
	}), ({ db }) => write(db, 4));
	assert.deepEqual(await written(), [4]);
	assert.deepEqual((await dead()).map((line) => line.replace(/.*must not /, '')),
		['ROLLBACK', 'COMMIT', 'ROLLBACK', 'COMMIT', 'COMMIT']);
});

await test('a job that its handler has released is not acknowledged', async () => {
	await addMany(pool, stream, [1, 2]);
	await start({ transactional: true }, ({ db, id, data }) => data === 1
		? db.query("SELECT stream.xnack($1, 'g', 'SILENT', $2, delay => '1h')", [stream, id])
		: write(db, 2));
	await until(async () => (await written()).length);
	assert.deepEqual(await column("SELECT stream.unpack_text(fields) FROM stream.xjobs($1, 'g')", stream), [1]);
});

await test("a job's settings do not reach the next job of its batch", async () => {
	const seen = [];
	const handler = async ({ db }) => {
		seen.push((await db.query(`SELECT coalesce(current_setting('app.tenant', true), '') AS tenant,
			current_user = session_user AS own, pg_current_xact_id() AS xid`)).rows[0]);
		await db.query("SAVEPOINT open; SET LOCAL app.tenant = 'a'; SET LOCAL ROLE pg_database_owner");
	};

	await run({ batch: 3, policy: { max_deliveries: null } }, handler, handler, handler);
	assert.deepEqual(seen, Array(3).fill({ tenant: '', own: true, xid: seen[0].xid }));
});

// A job has one attempt, and the first try conflicts with another session.
for (const [level, where, rival] of [
	['repeatable\\ read', 'a statement', 'UPDATE counter SET n = n WHERE id = 1'],
	['serializable', 'a statement', 'UPDATE counter SET n = (SELECT sum(n) FROM counter) WHERE id = 2'],
	['serializable', 'the commit', 'UPDATE counter SET n = (SELECT sum(n) FROM counter) WHERE id = 2'],
]) {
	await test(`a serialization failure in ${where} costs no attempt (${level})`, async () => {
		const on = new pg.Pool({ options: `-c default_transaction_isolation=${level}` });
		const attempts = [];

		await pool.query(`DROP TABLE IF EXISTS counter; CREATE TABLE counter(id int, n int);
			INSERT INTO counter VALUES (1, 0), (2, 0)`);
		await run({ on }, async ({ db, attempt }) => {
			const interfere = () => attempts.push(attempt) === 1 && on.query(rival);

			await db.query('SELECT sum(n) FROM counter');
			if (where === 'a statement') await interfere();
			await db.query('UPDATE counter SET n = n + 1 WHERE id = 1')
				.catch((cause) => { throw new Error('wrapped by an ORM', { cause }); });
			if (where === 'the commit') await interfere();
		});
		await on.end();
		assert.deepEqual([attempts, errors, await value('SELECT n FROM counter WHERE id = 1')],
			[[1, 1], [], 1]);
	});
}

await test('a job that never serializes lets others pass, is reported, and dies', async () => {
	const [id] = await addMany(pool, stream, [1, 2, 3]);
	const attempts = [];
	const reported = new Set();

	await start({ transactional: true, batch: 2, onError: (error, of) => reported.add(of) },
		({ db, data, attempt }) => {
			if (data === 1) attempts.push(attempt);
			return data > 1 ? write(db, data) : db.query("DO $$ BEGIN RAISE SQLSTATE '40001'; END $$");
		});
	await until(async () => (await written()).length === 2);
	await until(() => value("SELECT error ~ '40001' FROM stream.xjob($1, $2)", stream, id));
	assert.deepEqual(await dead(), []);

	// This spares the test the delays.
	await until(async () => {
		await pool.query("SELECT stream.xrun($1, 'g', $2::text[])", [stream, [id]]);
		return attempts.length >= 19;
	});
	await finished();
	assert.deepEqual([attempts, [...reported], await dead()],
		[Array(20).fill(1), [id], ['1: error: 40001 (SQLSTATE 40001)']]);
	assert.equal(await value('SELECT sum(failed)::int FROM stream.throughput WHERE stream = $1', stream), 1);
});

for (const transactional of [false, true]) {
	await test(`onError gets the job if it asks for it (transactional: ${transactional})`, async () => {
		const calls = [];
		const expected = [];

		for (const onError of [(error, id, job) => calls.push([error, id, job]),
			(...all) => calls.push(all)]) {
			const error = new Error('declined');
			const worker = await start({ transactional, onError }, (job) => {
				expected.push(onError.length ? [error, job.id, job] : [error, job.id]);
				throw error;
			});

			await add(pool, stream, 1);
			await finished();
			await worker.stop();
		}
		assert.deepEqual([calls, calls.length], [expected, 2]);
	});
}

await test('names need no quoting', async () => {
	const key = `it's "a" \\ %s $1 {,} ü`;
	let job;

	await start({ key, transactional: true }, (given) => { job = given; });
	await add(pool, key, 1);
	await finished(key);
	assert.deepEqual([job.stream, job.group, errors], [key, 'g', []]);
});

await pool.end();
