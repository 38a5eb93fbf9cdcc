// BullMQ. BULLMQ_OPTIONS may hold further options as JSON.
'use strict';

const assert = require('node:assert');
const fs = require('node:fs');
const readline = require('node:readline');
const { setTimeout: sleep } = require('node:timers/promises');
const { FlowProducer, Queue, QueueEvents, Worker } = require('bullmq');

const NAME = 'squares';
const connection = process.env.SENTINELS
  ? { name: 'ring', sentinels: require('../sentinel/writes').sentinels } : { url: process.env.REDIS_URL };
const options = { connection, ...JSON.parse(process.env.BULLMQ_OPTIONS ?? '{}') };

function work() {
  const worker = new Worker(NAME, async (job) => {
    assert(Number.isInteger(job.data.number), 'no number');
    const seconds = Number(fs.readFileSync(`${process.env.JOB_LOG}.seconds`, 'utf8'));
    if (seconds > 0) {
      await sleep(1000 * seconds);
    }
    fs.appendFileSync(process.env.JOB_LOG, `${job.data.number}\n`);
    return job.data.number ** 2;
  }, options);
  worker.on('error', console.error);
}

async function enqueue() {
  const queue = new Queue(NAME, options).on('error', console.error);
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const numbers = line.split(' ').map(Number);
    const jobs = numbers.map((number) => ({ name: 'square', data: { number } }));
    await (jobs.length > 1 ? queue.addBulk(jobs) : queue.add('square', jobs[0].data)).then(
      () => numbers.forEach((number) => console.log(`acknowledged ${number}`)),
      (error) => numbers.forEach((number) => console.log(`failed ${number} ${error.message}`)));
  }
  await queue.close();
}

async function check() {
  const queue = new Queue(NAME, options);
  const events = new QueueEvents(NAME, { ...options, lastEventId: '0' });
  const flows = new FlowProducer(options);
  for (const emitter of [queue, events, flows]) {
    emitter.on('error', assert.ifError);
  }
  const square = (number, opts) => ({ name: 'square', queueName: NAME, data: { number }, opts });
  const jobs = await queue.addBulk([square(2), square(3, { delay: 100 }), square(4, { priority: 5 })]);
  assert.deepStrictEqual(await Promise.all(jobs.map((job) => job.waitUntilFinished(events))), [4, 9, 16]);
  const failing = await queue.add('square', {}, { attempts: 2, backoff: 20 });
  await assert.rejects(failing.waitUntilFinished(events), /no number/);
  const { job: parent } = await flows.add({ ...square(5), children: [square(6), square(7)] });
  assert.strictEqual(await parent.waitUntilFinished(events), 25);
  assert.deepStrictEqual(Object.values(await parent.getChildrenValues()).sort(), [36, 49]);
  assert.deepStrictEqual([await queue.getCompletedCount(), await queue.getFailedCount()], [6, 1]);
  await queue.obliterate();
  assert.strictEqual(await queue.getJob(parent.id), undefined);
  await Promise.all([queue.close(), events.close(), flows.close()]);
}

({ work, enqueue, check })[process.argv[2]]();
