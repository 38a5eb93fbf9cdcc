'use strict';

exports.addressesIn = (list) => list.split(',').map((text) => text.split(':')).map(([host, port]) => ({ host, port: Number(port) }));
exports.sentinels = exports.addressesIn(process.env.SENTINELS ?? '');

exports.writeForever = async (set) => {
  for (let number = 0; ; ++number) {
    await set(`${process.argv[2]}:${number}`, String(number)).then(
      () => console.log('acknowledged', number), (error) => console.log('failed', number, error.message));
    await new Promise((resolve) => { setTimeout(resolve, 50); });
  }
};
