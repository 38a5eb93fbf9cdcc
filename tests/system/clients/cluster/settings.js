'use strict';

const { readFileSync } = require('node:fs');
const { addressesIn } = require('../sentinel/writes');

exports.nodes = addressesIn(process.env.NODES);
exports.password = process.env.PASSWORD;
exports.ca = readFileSync(process.env.CA_FILE);
