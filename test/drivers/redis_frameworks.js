// Moleculer Channels and Socket.IO's Redis Streams adapter.
// Arguments: the URL of the Redis port, the adapter's package, and the code that sets it up.
'use strict';

const assert = require('node:assert/strict');
const { EventEmitter, once } = require('node:events');
const { createServer } = require('node:http');

const Channels = require('@moleculer/channels');
const Redis = require('ioredis');
const { ServiceBroker } = require('moleculer');
const { Server } = require('socket.io');
const { io } = require('socket.io-client');

const [url, adapter, recipe] = process.argv.slice(2);
const { createAdapter } = require(adapter);
const attachAdapter = new Function('server', 'url', 'Redis', 'createAdapter', recipe);

// A message whose handler throws is retried, and the one behind it is not blocked.
async function moleculer() {
  const adapter = { type: 'Redis', options: { redis: url } };
  const middlewares = [Channels.Middleware({ adapter })];
  const broker = new ServiceBroker({ logger: false, middlewares });
  const events = new EventEmitter();
  const done = Promise.all([once(events, 'flaky'), once(events, 'sound')]);
  let failures = 0;

  broker.createService({
    name: 'billing',
    channels: {
      orders: {
        maxRetries: 1000,
        redis: { minIdleTime: 100, claimInterval: 50 },
        handler({ name }) {
          if (name === 'flaky' && failures++ === 0) throw new Error('failed');
          events.emit(name);
        },
      },
    },
  });
  await broker.start();
  await broker.sendToChannel('orders', { name: 'flaky' });
  await broker.sendToChannel('orders', { name: 'sound' });
  await done;
  assert.ok(failures >= 2);
  await broker.stop();
}

async function socketServer() {
  const http = createServer();
  const server = new Server(http, { connectionStateRecovery: {} });

  attachAdapter(server, url, Redis, createAdapter);
  await once(http.listen(0, '127.0.0.1'), 'listening');
  return { server, address: `http://127.0.0.1:${http.address().port}` };
}

// A broadcast reaches the client of another server, also one that it missed while disconnected.
async function socketIo() {
  const [near, far] = [await socketServer(), await socketServer()];
  const client = io(near.address, { transports: ['websocket'], reconnection: false });
  const [[socket]] = await Promise.all([once(near.server, 'connection'), once(client, 'connect')]);
  const redis = new Redis(url);
  let heard = false;

  // The adapter reads from "$", so it misses what is sent before its first read.
  client.once('hello', () => { heard = true; });
  while (!heard) {
    far.server.emit('hello');
    await redis.xread('BLOCK', 50, 'STREAMS', 'idle', '$');
  }

  client.io.engine.close();
  await once(socket, 'disconnect');
  while (!(await redis.exists(`sio:session:${socket.pid}`)));
  far.server.emit('news', 'missed');
  while (!String(await redis.xrevrange('socket.io', '+', '-', 'COUNT', 20)).includes('missed'));
  const [news] = await once(client.connect(), 'news');

  assert.equal(news, 'missed');
  assert.equal(await redis.exists(`sio:session:${socket.pid}`), 0);
}

// The calls that the manual lists as failing, because they need pub/sub.
async function socketIoLimits() {
  const { server } = await socketServer();
  const unhandled = async (call) => {
    const rejection = once(process, 'unhandledRejection');

    call();
    return (await rejection)[0].message;
  };

  await assert.rejects(server.fetchSockets(), /unknown command 'PUBSUB'/);
  assert.match(await unhandled(() => server.serverSideEmit('news')), /unknown command 'publish'/);
  assert.match(await unhandled(() => new Server({ adapter: createAdapter(new Redis(url)) })),
    /unknown command 'subscribe'/);

  // This one sends two commands, so its listener stays.
  process.on('unhandledRejection', (error) => assert.match(error.message, /command 'pub/i));
  assert.match(await unhandled(() => server.timeout(1e5).emit('news', () => {})),
    /unknown command 'publish'/);
}

const tests = adapter.endsWith('0.2') ? socketIo()
  : moleculer().then(socketIo).then(socketIoLimits);

// The adapter never stops reading.
tests.then(() => process.exit(0), (error) => {
  console.error(error);
  process.exit(1);
});
