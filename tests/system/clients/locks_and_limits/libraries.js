// Redlock and rate-limiter-flexible, both over ioredis.
'use strict';

const readline = require('node:readline');
const Redis = require('ioredis');
const Redlock = require('redlock');
const { RateLimiterRedis, RateLimiterRes } = require('rate-limiter-flexible');

const locks = new Map();
let client, redlock, impatient, limiter;

// Redlock reports a server's error only by this event, and then treats it as a refusal.
function makeRedlock(options) {
  return new Redlock([client], options).on('clientError', (error) => {
    console.error(error);
    process.exit(1);
  });
}

const actions = {
  async connect(host, port) {
    client?.disconnect();
    client = new Redis(Number(port), host);
    redlock = makeRedlock();
    impatient = makeRedlock({ retryCount: 0 });
    limiter = new RateLimiterRedis({ storeClient: client, points: 3, duration: 3600 });
    await client.ping();
  },
  redlock_acquire: async (name, seconds) => locks.set(name, await redlock.lock(name, seconds * 1000)),
  redlock_try: async (name, seconds) => locks.set(name, await impatient.lock(name, seconds * 1000)),
  redlock_extend: (name, seconds) => locks.get(name).extend(seconds * 1000),
  redlock_release: (name) => locks.get(name).unlock(),
  rate_limiter_flexible_hit: (name) => limiter.consume(name),
};

function refusal(reason) {
  if (reason instanceof Redlock.LockError || reason instanceof RateLimiterRes) {
    return false;
  }
  throw reason;
}

async function main() {
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [action, ...words] = line.split(' ');
    console.log(String(await actions[action](...words).then(() => true, refusal)));
  }
  client?.disconnect();
}

main();
