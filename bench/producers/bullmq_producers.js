// The BullMQ producers of ring_jobs.py. Each has its own connection, and enqueues one job at a time for the numbers on standard input.
'use strict';

const readline = require('node:readline');
const { Queue } = require('bullmq');

const numbers = readline.createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const replicas = Number(process.env.AWAITED_REPLICAS);

async function produce() {
  const queue = new Queue('squares', { connection: { url: process.env.REDIS_URL } });
  const client = await queue.getBackend().client;
  for await (const line of numbers) {
    await queue.add('square', { number: Number(line) });
    if (replicas > 0) {
      await client.call('WAIT', replicas, 0);
    }
  }
  await queue.close();
}

Array.from({ length: Number(process.env.PRODUCERS) }, produce);
