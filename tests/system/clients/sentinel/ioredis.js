'use strict';

const Redis = require('ioredis');
const { sentinels, writeForever } = require('./writes');

const timeouts = { connectTimeout: 2000, socketTimeout: 5000, sentinelCommandTimeout: 1000, failoverDetector: true };
const client = new Redis({ name: 'ring', sentinels, ...(process.env.TIMEOUTS && timeouts) }).on('error', console.error);
writeForever((key, value) => client.set(key, value));
