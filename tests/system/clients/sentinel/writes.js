'use strict';

exports.sentinels = process.env.SENTINELS.split(',').map((text) => text.split(':')).map(([host, port]) => ({ host, port: Number(port) }));

exports.writeForever = async (push) => {
  for (let number = 0; ; ++number) {
    await push(process.argv[2], String(number)).then(
      () => console.log('acknowledged', number), (error) => console.log('failed', number, error.message));
    await new Promise((resolve) => { setTimeout(resolve, 10); });
  }
};
