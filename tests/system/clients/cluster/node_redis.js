'use strict';

const { createCluster } = require('redis');
const { writeForever } = require('../sentinel/writes');
const { nodes, password, ca } = require('./settings');

async function main() {
  const cluster = createCluster({ rootNodes: nodes.map((socket) => ({ socket })), defaults: { password, socket: { tls: true, ca } } });
  await cluster.on('error', console.error).connect();
  if (!process.env.SCAN) {
    await writeForever((key, value) => cluster.set(key, value));
  }
  for (const primary of new Set(cluster.masters)) {
    for await (const keys of (await cluster.nodeClient(primary)).scanIterator()) {
      console.log(keys.join('\n'));
    }
  }
  await cluster.close();
}

main();
