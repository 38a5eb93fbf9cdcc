// Two socket.io servers, one at REDIS_URL and one at OTHER_REDIS_URL, with the Redis adapter that the argument names.
// If NODES is set, both use the cluster of ../cluster/settings.js instead.
'use strict';

const assert = require('node:assert');
const { once } = require('node:events');
const http = require('node:http');
const adapters = require('@socket.io/redis-adapter');
const { createClient, createCluster } = require('redis');
const { Server } = require('socket.io');
const { io } = require('socket.io-client');

const MESSAGES = 100;

async function connect(url) {
  if (!process.env.NODES) {
    return createClient({ url }).connect();
  }
  const { nodes, password, ca } = require('../cluster/settings');
  return createCluster({ rootNodes: nodes.map((socket) => ({ socket })), defaults: { password, socket: { tls: true, ca } } }).connect();
}

async function startServerWithClient(url) {
  const [publisher, subscriber] = await Promise.all([connect(url), connect(url)]);
  const listener = http.createServer().listen(0, '127.0.0.1');
  await once(listener, 'listening');
  const server = new Server(listener, { adapter: adapters[process.argv[2]](publisher, subscriber) });
  server.on('connection', (socket) => socket.join('room'));
  const client = io(`http://127.0.0.1:${listener.address().port}`);
  client.on('identify', (reply) => reply(client.id));
  await once(client, 'connect');
  // The adapter does not wait for its subscriptions, whose replies precede this one.
  await subscriber.ping();
  return { server, client };
}

async function main() {
  const sides = await Promise.all([process.env.REDIS_URL, process.env.OTHER_REDIS_URL].map(startServerWithClient));
  const ids = sides.map(({ client }) => client.id).sort();
  // A cluster client has a connection for each node, so the reply above proves less.
  for (const { server } of process.env.NODES ? sides : []) {
    while (await server.of('/').adapter.serverCount() < sides.length) {
      await new Promise((resolve) => { setTimeout(resolve, 50); });
    }
  }
  const numbers = [...Array(MESSAGES).keys()];
  for (const { server } of sides) {
    const arrivals = sides.map(({ client }) => new Promise((resolve) => {
      const seen = [];
      client.off('number').on('number', (number) => seen.push(number) === MESSAGES && resolve(seen));
    }));
    numbers.forEach((number) => server.to('room').emit('number', number));
    // A cluster client publishes through its nodes in turn, which keeps no order.
    const inOrder = (seen) => (process.env.NODES ? seen.sort((left, right) => left - right) : seen);
    assert.deepStrictEqual((await Promise.all(arrivals)).map(inOrder), [numbers, numbers]);
    // These calls wait for as many servers as PUBSUB NUMSUB or SHARDNUMSUB reports.
    assert.deepStrictEqual((await server.fetchSockets()).map((socket) => socket.id).sort(), ids);
    assert.deepStrictEqual((await server.timeout(60000).emitWithAck('identify')).sort(), ids);
  }
  process.exit(0);
}

main();
