// A peer with the configuration client of the package nacos. The protocol is described in
// tests/interop/java/nacosclient/src/org/orana/interop/NacosConfigPeer.java; this client has no `REPLACE`.
//
//     config.js ADDRESS PORT [username=NAME password=PASSWORD]
//
// All processes of a machine would share one client through this port.

'use strict';

const readline = require('readline');

const [serverAddr, port, ...words] = process.argv.slice(2);
const options = Object.fromEntries(words.map((word) => word.split('=')));
process.env.NODE_CLUSTER_CLIENT_PORT = port;
const { NacosConfigClient } = require('nacos');

const configs = new NacosConfigClient({ serverAddr, requestTimeout: 6000, ...options });
configs.on('error', (error) => console.error(error));

async function obey([word, id, group, text]) {
  switch (word) {
    case 'PUBLISH':
      return `PUBLISHED ${await configs.publishSingle(id, group, text)}`;
    case 'GET':
      return `TEXT ${(await configs.getConfig(id, group)) || ''}`;
    case 'REMOVE':
      return `REMOVED ${await configs.remove(id, group)}`;
    case 'LISTEN':
      configs.subscribe({ dataId: id, group }, (changed) => console.log('CHANGED', id, group, changed || ''));
      return 'LISTENING';
    default:
      return `ERROR unknown command ${word}`;
  }
}

configs.ready().then(() => {
  console.log('READY');
  const lines = readline.createInterface({ input: process.stdin });
  lines.on('line', (line) => obey(line.split(' ')).then((answer) => console.log(answer), (error) => console.log('ERROR', error.message)));
  lines.on('close', () => process.exit(0));
});
