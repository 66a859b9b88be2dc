// A peer with the naming client of the package nacos. tests/interop/go/nacos/main.go describes the protocol; this peer has
// `REGISTER`, `DEREGISTER`, `SELECT` and `SUBSCRIBE`.

'use strict';

const readline = require('readline');
const { NacosNamingClient } = require('nacos');

const pairs = (words) => Object.fromEntries(words.map((word) => word.split('=')));
const [serverList, ...options] = process.argv.slice(2);
const naming = new NacosNamingClient({ serverList, logger: new console.Console(process.stderr), ...pairs(options) });
naming.on('error', (error) => console.error(error));

async function execute([command, service, ip, port, ...metadata]) {
  const instance = { ip, port: Number(port), metadata: pairs(metadata) };
  switch (command) {
    case 'REGISTER':
      await naming.registerInstance(service, instance);
      return 'REGISTERED';
    case 'DEREGISTER':
      await naming.deregisterInstance(service, instance);
      return 'DEREGISTERED';
    case 'SELECT':
      return ['SELECTED', ...(await naming.selectInstances(service)).map((host) => host.port)].join(' ');
    case 'SUBSCRIBE':
      naming.subscribe(service, (hosts) => {
        const ports = hosts.filter((host) => host.healthy).map((host) => host.port);
        console.log(['LIST', service, ...ports.sort((one, other) => one - other)].join(' '));
      });
      return 'SUBSCRIBED';
    default:
      throw new Error(`unknown command ${command}`);
  }
}

naming.ready().then(async () => {
  console.log('READY');
  for await (const line of readline.createInterface({ input: process.stdin })) {
    console.log(await execute(line.split(' ')).catch((error) => `ERROR ${error.message}`));
  }
  process.exit(0);
});
