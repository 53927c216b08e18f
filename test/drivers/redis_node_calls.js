// A producer and two workers written with ioredis and with node-redis, in RESP2 and RESP3.
//
// redis_node_calls.js PORT; exits with 0 if good.
'use strict';

const assert = require('assert');
const IoRedis = require('ioredis');
const { createClient } = require('redis');

const url = `redis://app:secret@127.0.0.1:${process.argv[2]}`;

async function untilBlocked(client) {
	const deadline = Date.now() + 180000;

	while (!/^blocked_clients:1/m.test(await client.info('clients')))
		assert(Date.now() < deadline, 'the reader does not block');
}

async function withIoRedis(protocol) {
	const client = new IoRedis(url, { protocol });
	const worker = client.duplicate();

	await client.xgroup('CREATE', 'io', 'g', '$', 'MKSTREAM');
	await assert.rejects(client.xgroup('CREATE', 'io', 'g', '$'), /BUSYGROUP/);
	const waiting = worker.xreadgroup('GROUP', 'g', 'a', 'BLOCK', 0, 'STREAMS', 'io', '>');
	await untilBlocked(client);
	const id = await client.xadd('io', '*', 'n', 1);
	assert.deepStrictEqual(await waiting, [['io', [[id, ['n', '1']]]]]);

	assert.deepStrictEqual(await client.xautoclaim('io', 'g', 'b', 0, '0'),
		['0-0', [[id, ['n', '1']]], []]);
	assert.deepStrictEqual(await client.multi().xack('io', 'g', id).xlen('io').exec(),
		[[null, 1], [null, 1]]);
	await client.pipeline().xadd('io', '*', 'n', 2).xadd('io', '*', 'raw', Buffer.of(255)).exec();
	const [[, [, raw]]] = await client.xrevrangeBuffer('io', '+', '-', 'COUNT', 1);
	assert.deepStrictEqual(raw, Buffer.of(255));
	assert.strictEqual(await client.del('io'), 1);
	await Promise.all([client.quit(), worker.quit()]);
}

async function withNodeRedis(RESP) {
	const client = await createClient({ url, RESP }).connect();
	const worker = await client.duplicate().connect();

	await client.xGroupCreate('node', 'g', '$', { MKSTREAM: true });
	const waiting = worker.xReadGroup('g', 'a', { key: 'node', id: '>' }, { BLOCK: 0 });
	await untilBlocked(client);
	const id = await client.xAdd('node', '*', { n: '1' });
	assert.deepStrictEqual(await waiting,
		[{ name: 'node', messages: [{ id, message: { n: '1' } }] }]);

	const claimed = await client.xAutoClaim('node', 'g', 'b', 0, '0');
	assert.deepStrictEqual([claimed.nextId, claimed.messages[0].id], ['0-0', id]);
	assert.strictEqual((await client.xPending('node', 'g')).consumers[0].name, 'b');
	assert.deepStrictEqual(await client.multi().xAck('node', 'g', id).xLen('node').exec(), [1, 1]);
	await Promise.all([2, 3].map((n) => client.xAdd('node', '*', { n: `${n}` })));
	assert.strictEqual((await client.xInfoStream('node')).length, 3);
	assert.strictEqual((await client.xInfoGroups('node'))[0].lag, 2);
	assert.strictEqual(await client.del('node'), 1);
	await Promise.all([client.close(), worker.close()]);
}

async function main() {
	for (const protocol of [2, 3]) {
		await withIoRedis(protocol);
		await withNodeRedis(protocol);
	}
}

main().catch((error) => {
	console.error(error);
	process.exit(1);
});
