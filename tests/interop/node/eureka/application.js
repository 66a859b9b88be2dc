// An application with eureka-js-client that registers itself and prints the instances that its client knows.
//
//     application.js SERVICE_URL[,SERVICE_URL] OWN_PORT
//
// The commands and the output are those of EurekaApplication.java. The path of the server is the client's default.

'use strict';

const readline = require('readline');
const { Eureka } = require('eureka-js-client');

const [servers, ownPort] = process.argv.slice(2);
const logger = {};
for (const level of ['debug', 'info', 'warn', 'error']) {
  logger[level] = (...words) => console.error(level, ...words);
}

const client = new Eureka({
  logger,
  shouldUseDelta: true,
  eureka: {
    serviceUrls: { default: servers.split(',').map((url) => `${url}v2/apps/`) },
    heartbeatInterval: 1000,
    registryFetchInterval: 500,
    filterUpInstances: false,
  },
  instance: {
    app: 'node',
    instanceId: `127.0.0.1:node:${ownPort}`,
    hostName: '127.0.0.1',
    ipAddr: '127.0.0.1',
    port: { $: Number(ownPort), '@enabled': 'true' },
    vipAddress: 'node',
    dataCenterInfo: {
      '@class': 'com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo',
      name: 'MyOwn',
    },
    leaseInfo: { renewalIntervalInSecs: 1, durationInSecs: 5 },
  },
});

client.start((error) => {
  console.log(error ? `FAILED ${error}` : 'READY');
  const lines = readline.createInterface({ input: process.stdin });
  lines.on('line', (name) => {
    const instances = client.getInstancesByAppId(name);
    for (const each of instances) {
      console.log('INSTANCE', each.hostName, each.port.$, each.status, JSON.stringify(each.metadata));
    }
    console.log('END', instances.length);
  });
  lines.on('close', () => client.stop(() => process.exit(0)));
});
