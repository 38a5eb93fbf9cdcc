'use strict';

const { Cluster } = require('ioredis');
const { writeForever } = require('../sentinel/writes');
const { nodes, password, ca } = require('./settings');

exports.connect = () => new Cluster(nodes, { redisOptions: { password, tls: { ca } } }).on('error', console.error);

async function main(cluster) {
  if (!process.env.SCAN) {
    await writeForever((key, value) => cluster.set(key, value));
  }
  await cluster.ping();
  for (const primary of cluster.nodes('master')) {
    console.log((await primary.scanStream().toArray()).flat().join('\n'));
  }
  cluster.disconnect();
}

if (require.main === module) {
  main(exports.connect());
}
