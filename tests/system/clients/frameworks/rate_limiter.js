// Two instances of rate-limiter-flexible, one at REDIS_URL and one at OTHER_REDIS_URL, share one limit.
'use strict';

const assert = require('node:assert');
const Redis = require('ioredis');
const { RateLimiterRedis, RateLimiterRes } = require('rate-limiter-flexible');

const POINTS = 20;

async function main() {
  const clients = [process.env.REDIS_URL, process.env.OTHER_REDIS_URL].map((url) => new Redis(url));
  const limiters = clients.map((storeClient) => new RateLimiterRedis({ storeClient, points: POINTS, duration: 3600 }));
  const outcomes = await Promise.allSettled([...Array(3 * POINTS).keys()].map((number) => limiters[number % 2].consume('user')));
  const refusals = outcomes.filter(({ status }) => status === 'rejected');
  refusals.forEach(({ reason }) => assert(reason instanceof RateLimiterRes && reason.msBeforeNext > 0, reason));
  assert.strictEqual(refusals.length, 2 * POINTS);
  assert.strictEqual((await limiters[0].get('user')).consumedPoints, 3 * POINTS);
  assert(await limiters[1].delete('user'));
  assert.strictEqual((await limiters[0].consume('user')).remainingPoints, POINTS - 1);
  await limiters[0].block('user', 3600);
  await assert.rejects(limiters[1].consume('user'), RateLimiterRes);
  clients.forEach((client) => client.disconnect());
}

main();
