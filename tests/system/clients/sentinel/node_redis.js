'use strict';

const { createSentinel } = require('redis');
const { sentinels, writeForever } = require('./writes');

const options = { pingInterval: 1000, socket: { connectTimeout: 2000, socketTimeout: 5000 } };
const timeouts = { nodeClientOptions: options, sentinelClientOptions: options };
const client = createSentinel({ name: 'ring', sentinelRootNodes: sentinels, ...(process.env.TIMEOUTS && timeouts) });
client.on('error', console.error).connect().then(() => writeForever((key, value) => client.rPush(key, value)));
