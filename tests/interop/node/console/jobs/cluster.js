// The registry itself: its health, its clients and its tree.

const assert = require('node:assert/strict');

const PROVIDERS = '/dubbo/com.shop.StockService/providers';

/** The value of one sample of `/metrics`. */
async function metric(shop, name) {
  const lines = (await shop.api('GET', '/metrics')).split('\n');
  return Number(lines.find(line => line.startsWith(`${name} `)).split(' ')[1]);
}

module.exports = {
  async 'see whether the registry is well'(operator, shop) {
    await shop.eventually(async () => assert.ok((await shop.api('GET', '/v1/cluster/history')).samples.length));
    await operator.go('Cluster');
    await operator.sees('This server is up', 'Leader', 'Requests per second', 'Commit latency, p99', 'Push delay, p99');
    await operator.sees(/of the limit of/, 'There is no backup yet');
    const shown = operator.main.locator('.member dt:text-is("Clients") + dd');
    await shop.eventually(async () => {
      let clients = 0;
      for (const protocol of ['zookeeper', 'nacos', 'eureka', 'dubbo', 'http']) {
        clients += await metric(shop, `orana_protocol_clients{protocol="${protocol}"}`);
      }
      await operator.page.reload();
      assert.equal(Number(await shown.innerText()), clients);
    });
    await operator.open('All checks');
    await operator.sees('The loss of one host stops all writes.', 'Run three members.');
  },

  async 'find a client and what it holds'(operator, shop) {
    const { listeners } = await shop.api('GET', '/v1/configs/public/SHOP/payment-service.yaml');
    const host = listeners.at(-1).address.replace(/:\d+$/, '');
    await operator.go('Clients');
    await operator.type('Filter by address, application or SDK', `${host} payment`);
    const rows = operator.main.locator('tbody tr');
    await shop.eventually(async () => assert.equal(await rows.count(), 1));
    await operator.open(new RegExp(host), rows);
    await operator.sees('All of its subscriptions are up to date.', 'Listens to', 'Up to date');
    await operator.open('payment-service.yaml');
    assert.match(operator.page.url(), /\/configs\/public\/SHOP\/payment-service.yaml/);
  },

  async "browse the tree to a node's owner"(operator, shop) {
    const { hosts } = await shop.nacos('GET', 'ns/instance/list', { serviceName: 'providers:com.shop.StockService::' });
    const address = `${hosts[0].ip}:${hosts[0].port}`;
    const outline = operator.main.locator('.tree');
    await operator.go('Tree');
    for (const name of PROVIDERS.split('/').slice(1)) await operator.open(new RegExp(`^\\s*${name}\\s`), outline);
    assert.equal(await outline.locator('[aria-current] + ul > li > a').count(), hosts.length);
    await operator.open(new RegExp(`://${address}`), outline);
    await operator.sees('Ephemeral', 'Decoded name', 'stock-service', 'All permissions');
    await operator.open(/\d/, operator.main.locator('dt:text-is("Owner") + dd'));
    await operator.sees('Registers', 'com.shop.StockService', address);
  },
};
