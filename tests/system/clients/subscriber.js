// Prints the messages of the channel "news", with the library's default options.
// Usage: node subscriber.js ioredis|redis PORT
'use strict';

const port = Number(process.argv[3]);

if (process.argv[2] === 'ioredis') {
  const { Redis } = require('ioredis');
  const client = new Redis({ port }).on('error', console.error);
  client.on('message', (_, text) => console.log(text)).subscribe('news');
} else {
  const client = require('redis').createClient({ socket: { host: '127.0.0.1', port } }).on('error', console.error);
  client.connect().then(() => client.subscribe('news', (text) => console.log(text)));
}
