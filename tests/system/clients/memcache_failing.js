// The npm package "memcache-client" pipelines on one connection while some keys fail.
// Usage: node memcache_failing.js PORT PREFIX. Ends with status 0 when each reply belonged to its request.
'use strict';

const assert = require('node:assert');
const { MemcacheClient } = require('memcache-client');

const client = new MemcacheClient({ server: { server: `127.0.0.1:${process.argv[2]}`, maxConnections: 1 }, cmdTimeout: 30000 });

async function read(keys) {
  const found = await client.get(keys).catch((error) => (assert.match(error.message, /SERVER_ERROR/), {}));
  for (const [key, item] of Object.entries(found)) {
    assert.ok(keys.includes(key) && item.value === key, `${key} came for ${keys}`);
  }
}

async function main() {
  for (let turn = 0; turn < 3; turn++) {
    const keys = Array.from({ length: 20 }, (_, number) => `${process.argv[3]}${turn}:${number}`);
    await Promise.all(keys.map((key) => client.set(key, key, { noreply: true })));
    const version = Promise.all([read(keys), read(keys.slice(0, 1)), read(keys.slice(5, 8)), client.version()]);
    assert.strictEqual((await version).pop()[0], 'VERSION');
  }
  client.shutdown();
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
