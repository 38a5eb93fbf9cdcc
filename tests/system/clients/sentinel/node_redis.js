'use strict';

const { createSentinel } = require('redis');
const { sentinels, writeForever } = require('./writes');

const options = { pingInterval: 500, socket: { connectTimeout: 1000, socketTimeout: 2000 } };
const timeouts = { nodeClientOptions: options, sentinelClientOptions: options };
const client = createSentinel({ name: 'ring', sentinelRootNodes: sentinels, ...(process.env.TIMEOUTS && timeouts) });
client.on('error', console.error).connect().then(() => writeForever((key, value) => client.set(key, value)));
