// The Node.js clients of Redis and memcached.
'use strict';

const assert = require('node:assert');
const fs = require('node:fs');
const { promisify } = require('node:util');

const name = process.argv[2];
const host = process.env.HOST;
const port = Number(process.env.PORT);
const password = process.env.PASSWORD || undefined;
const tls = process.env.CA ? { ca: fs.readFileSync(process.env.CA) } : undefined;
const [text, counter] = [`{${name}}:text`, `{${name}}:counter`];
const large = 'x'.repeat(200000);

function fail(error) {
  console.error(error);
  process.exit(1);
}

async function useRedis(client, transaction) {
  assert.strictEqual(await client.set(text, large), 'OK');
  assert.strictEqual(await client.get(text), large);
  assert.ok(await client.expire(text, 600));
  assert.deepStrictEqual(await Promise.all([client.incr(counter), client.incr(counter)]).then((each) => each.sort()), [1, 2]);
  assert.deepStrictEqual(await transaction(), [3, '3']);
  assert.strictEqual(await client.del([text, counter]), 2);
  assert.match(await client.info(), /^redis_version:/m);
}

async function useIoClient(Redis) {
  const client = new Redis({ host, port, password, tls }).on('error', fail);
  await useRedis(client, async () => (await client.multi().incr(counter).get(counter).exec()).map(([, reply]) => reply));
  const subscriber = client.duplicate().on('error', fail);
  const message = new Promise((resolve) => subscriber.on('message', (_, payload) => resolve(payload)));
  await subscriber.subscribe(name);
  await client.publish(name, 'news');
  assert.strictEqual(await message, 'news');
  await Promise.all([client.quit(), subscriber.quit()]);
}

const clients = {
  ioredis: () => useIoClient(require('ioredis')),
  iovalkey: () => useIoClient(require('iovalkey')),

  async 'node-redis'() {
    const socket = { host, port, ...(tls && { tls: true, ...tls }) };
    const client = await require('redis').createClient({ socket, password }).on('error', fail).connect();
    await useRedis(client, () => client.multi().incr(counter).get(counter).exec());
    await client.close();
  },

  async glide() {
    const { Batch, GlideClient } = require('@valkey/valkey-glide');
    // The default timeouts of 250 ms and 2 s would make the test depend on the machine's load.
    const client = await GlideClient.createClient({
      addresses: [{ host, port }],
      credentials: password && { password },
      useTLS: Boolean(tls),
      requestTimeout: 60000,
      advancedConfiguration: { connectionTimeout: 60000, ...(tls && { tlsAdvancedConfiguration: { rootCertificates: tls.ca } }) },
    });
    await useRedis(client, () => client.exec(new Batch(true).incr(counter).get(counter), true));
    client.close();
  },

  async memjs() {
    const client = require('memjs').Client.create(`${host}:${port}`, { timeout: 60, conntimeout: 60 });
    assert.ok(await client.set(text, large, { expires: 600 }));
    assert.strictEqual((await client.get(text)).value.toString(), large);
    assert.ok(await client.add(counter, '1', {}));
    assert.strictEqual((await client.increment(counter, 2, {})).value, 3);
    assert.ok(await client.delete(text) && await client.delete(counter));
    const stats = await new Promise((resolve) => client.stats((error, _, found) => (error ? fail(error) : resolve(found))));
    assert.ok(stats.version);
    client.close();
  },

  async 'node-memcached'() {
    const client = new (require('memcached'))(`${host}:${port}`);
    const call = (method, ...args) => promisify(client[method]).apply(client, args);
    assert.ok(await call('set', text, large, 600));
    const { cas } = await call('gets', text);
    assert.ok(await call('cas', text, 'short', cas, 600));
    assert.ok(await call('add', counter, 1, 600));
    assert.strictEqual(await call('incr', counter, 2), 3);
    assert.deepStrictEqual(await call('getMulti', [text, counter]), { [text]: 'short', [counter]: 3 });
    assert.ok(await call('del', text) && await call('del', counter));
    assert.ok((await call('stats'))[0].version);
    client.end();
  },

  async 'memcache-client'() {
    const client = new (require('memcache-client').MemcacheClient)({ server: `${host}:${port}`, tls });
    assert.deepStrictEqual(await client.set(text, large), ['STORED']);
    const { value, casUniq } = await client.gets(text);
    assert.strictEqual(value, large);
    assert.deepStrictEqual(await client.cas(text, 'short', { casUniq }), ['STORED']);
    assert.deepStrictEqual(await client.delete(text), ['DELETED']);
    assert.ok((await client.cmd('stats')).STAT.length > 0);
    client.shutdown();
  },
};

clients[name]().catch(fail);
