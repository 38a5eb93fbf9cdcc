// BullMQ with default options, and a hash tag in its prefix. Usage: node bullmq.js PORT|cluster [TAG]
'use strict';

const assert = require('node:assert');
const { Queue, QueueEvents, Worker } = require('bullmq');

const JOBS = 30;

async function main() {
  const [port, tag = 'bull'] = process.argv.slice(2);
  const cluster = port === 'cluster' ? require('./cluster/ioredis').connect() : null;
  const options = { connection: cluster ?? { host: '127.0.0.1', port: Number(port) }, prefix: `{${tag}}` };
  const queue = new Queue('squares', options);
  const events = new QueueEvents('squares', { ...options, lastEventId: '0' });
  const seen = [];
  const worker = new Worker('squares', async (job) => {
    seen.push(job.data.number);
    return job.data.number ** 2;
  }, options);
  for (const emitter of [queue, events, worker]) {
    emitter.on('error', assert.ifError);
  }
  await events.waitUntilReady();
  const numbers = [...Array(JOBS).keys()];
  const jobs = await Promise.all(numbers.map((number) => queue.add('square', { number }, { delay: number % 3 === 0 ? 50 : 0 })));
  const results = await Promise.all(jobs.map((job) => job.waitUntilFinished(events)));
  assert.deepStrictEqual(results, numbers.map((number) => number ** 2));
  assert.deepStrictEqual(seen.sort((left, right) => left - right), numbers);
  assert.strictEqual(await queue.getCompletedCount(), JOBS);
  await Promise.all([worker.close(), events.close()]);
  await queue.obliterate();
  await queue.close();
  cluster?.disconnect();
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
