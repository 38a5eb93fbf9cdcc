// The client-side cache of the npm package "redis" serves reads, and is invalidated.
// Usage: node node_redis_cache.js PORT KEY SERVER_PORT. The server at SERVER_PORT holds KEY. Ends with status 0 on success.
'use strict';

const assert = require('node:assert');
const { createClient, BasicClientSideCache } = require('redis');

const [port, key, serverPort] = process.argv.slice(2);

function connect(to, options) {
  const client = createClient({ socket: { port: Number(to), host: '127.0.0.1' }, ...options });
  client.on('error', (error) => {
    console.error(error);
    process.exit(1);
  });
  return client.connect();
}

async function until(condition) {
  while (!(await condition())) {
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
}

async function main() {
  const cache = new BasicClientSideCache();
  const writer = await connect(serverPort, {});
  const client = await connect(port, { RESP: 3, clientSideCache: cache });
  const untilCached = (value) => until(async () => {
    const hits = cache.stats().hitCount;
    return (await client.get(key)) === value && cache.stats().hitCount > hits;
  });
  for (const value of ['one', 'two', 'three']) {
    await writer.set(key, value);
    await untilCached(value);
  }
  await client.set(key, 'own');
  await client.ping();
  assert.strictEqual(await client.get(key), 'own');
  await Promise.all([client.close(), writer.close()]);
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
