// Instances, addresses, applications, the monitor and the test call.

const assert = require('node:assert/strict');

const NAMESPACES = ['public', 'staging', 'dev'];
const STOCK = 'com.shop.StockService';

const addressOf = ({ ip, port }) => `${ip}:${port}`;

/** The instances that a Nacos client gets. */
async function listed(shop, namespaceId, serviceName) {
  const { hosts } = await shop.nacos('GET', 'ns/instance/list', { namespaceId, serviceName });
  return hosts.sort((one, other) => addressOf(one).localeCompare(addressOf(other)));
}

/** The number of instances of `mall-search` that the clients of each namespace get. */
async function searchCounts(shop) {
  return Promise.all(NAMESPACES.map(async namespace => (await listed(shop, namespace, 'mall-search')).length));
}

async function stockProviders(shop) {
  const { instances } = await shop.api('GET', `/v1/instances/${encodeURIComponent(`/dubbo/${STOCK}/providers`)}`);
  return instances.map(instance => instance.address).sort();
}

async function openService(operator, namespace, name) {
  if (namespace) await operator.switchTo(namespace);
  await operator.go('Services');
  await operator.open(name);
}

/** Returns the instance as a client gets it. */
async function openSearchInstance(operator, shop, namespace, name) {
  const [instance] = await listed(shop, namespace, 'mall-search');
  await openService(operator, name, 'mall-search');
  await operator.open(addressOf(instance));
  return instance;
}

module.exports = {
  async 'drain an instance, see the proof, and bring it back'(operator, shop) {
    const [address, ...others] = await stockProviders(shop);
    await openService(operator, null, 'StockService');
    await operator.open(address);
    await operator.sees('Last heartbeat', 'Ephemeral, via ZooKeeper', 'east-1');
    await operator.open('Drain');
    await operator.sees('production', '3 → 2');
    await operator.type('Reason', 'deployment at ten');
    await operator.confirm('Drain');
    await operator.sees('You can stop it now', 'deployment at ten');
    const { consumers } = await shop.api('GET', `/v1/drains/${address}`);
    assert.ok(consumers.total > 0);
    await operator.sees(`${consumers.total} of ${consumers.total}`);
    assert.deepEqual(await stockProviders(shop), others);
    await operator.inspect(operator.page);
    await operator.open('Undrain');
    await operator.confirm('Undrain');
    await operator.sees('Serving', 'Undrained');
    assert.deepEqual(await stockProviders(shop), [address, ...others]);
  },
  async 'drain a host in one namespace'(operator, shop) {
    const [{ ip }] = await listed(shop, 'staging', 'mall-search');
    await operator.switchTo('staging');
    await operator.search(ip);
    await operator.open('Drain');
    await operator.sees('Only in staging');
    await operator.confirm('Drain');
    await operator.sees('Consumers have the new list');
    assert.deepEqual(await searchCounts(shop), [3, 2, 3]);
    await operator.open('Undrain');
    await operator.confirm('Undrain');
    assert.deepEqual(await searchCounts(shop), [3, 3, 3]);
  },
  async 'learn why and when an instance vanished'(operator, shop) {
    await shop.api('POST', '/v1/instances', { service: 'mall-mail', address: '127.0.9.9:80', ttl: '1s' });
    await shop.eventually(async () => assert.equal((await listed(shop, 'public', 'mall-mail')).length, 0));
    await operator.search('127.0.9.9');
    await operator.sees('Nothing is registered here now', 'Lease expired', 'Its heartbeats stopped', 'mall-mail', 'production');
    await operator.inspect(operator.page);
    await shop.api('DELETE', '/v1/services/mall-mail');
  },
  async 'see everything on a host'(operator, shop) {
    const { instances: [{ address }] } = await shop.api('GET', '/v1/applications/order-service?namespace=public');
    const [host] = address.split(':');
    await operator.search(host);
    const { total } = await shop.api('GET', `/v1/addresses/${host}`);
    await operator.sees(`${total} registrations`, 'com.shop.OrderService', STOCK, 'Provider', 'Consumer');
    assert.equal(await operator.main.locator('tr[data-row]').count(), total);
  },
  async 'see calls by method and caller'(operator) {
    await operator.go('Monitor');
    await operator.sees(/The \d busiest methods/, 'StockService.reserve', 'cart-service', 'mall-gateway');
    await operator.inspect(operator.page);
    await operator.open('query', operator.main.getByRole('region', { name: 'By method' }));
    await operator.sees('Method: query');
    await operator.open('order-service', operator.main.getByRole('region', { name: 'By caller' }));
    await operator.sees('Application: order-service', '0 % failed');
    await operator.switchTo('staging');
    await operator.sees('No calls were reported', 'dubbo.monitor.protocol=registry');
  },
  async 'call a method with an attachment'(operator, shop) {
    const address = (await stockProviders(shop)).at(-1);
    await openService(operator, null, 'StockService');
    await operator.open('Test call');
    await operator.open('reserve');
    assert.equal(await operator.main.getByLabel('Arguments').inputValue(), '["",0]');
    await operator.type('Arguments', '["teapot", 9]');
    await operator.type('Attachments', 'user=ada');
    await operator.choose('Instance', address);
    await operator.open('Call');
    await operator.sees(`${address} responded in`, /^false$/);
    await operator.inspect(operator.page);
  },
  async 'list applications and their Dubbo versions'(operator, shop) {
    const { applications, releases } = await shop.api('GET', '/v1/applications?namespace=public');
    await operator.go('Applications');
    await operator.sees(`${applications.length} applications`, `Dubbo versions: ${releases[0]}`);
    await operator.open('stock-service');
    await operator.sees('3 instances', 'cart-service', 'order-service', '2.4.0', 'Blocked by a rule');
  },
  async 'edit weight and metadata'(operator, shop) {
    const { metadata } = await openSearchInstance(operator, shop, 'staging', 'staging');
    const first = async namespace => (await listed(shop, namespace, 'mall-search'))[0];
    const newRow = Object.keys(metadata).length + 1;
    await operator.open('Edit weight and metadata');
    await operator.type('Weight', '2');
    await operator.type(`Key ${newRow}`, 'owner');
    await operator.type(`Value ${newRow}`, 'team-search');
    await operator.sees('33 %', '50 %', 'team-search');
    await operator.confirm('Save');
    await operator.sees('Saved. 1 of 1 consumer has the new list', 'Set by an operator');
    const [changed, other] = [await first('staging'), await first('public')];
    assert.deepEqual([changed.weight, changed.metadata.owner], [2, 'team-search']);
    assert.deepEqual([other.weight, other.metadata.owner], [1, undefined]);
    await operator.open('Edit weight and metadata');
    await operator.open('Reset to the registered values');
    await operator.confirm('Save');
    const restored = await first('staging');
    assert.deepEqual([restored.weight, restored.metadata], [1, metadata]);
  },
  async 'take an instance offline'(operator, shop) {
    await openSearchInstance(operator, shop, 'dev', '开发环境');
    await operator.menu('Disable');
    await operator.sees('开发环境', '3 → 2');
    await operator.confirm('Disable');
    await operator.sees('Disabled, healthy');
    assert.deepEqual(await searchCounts(shop), [3, 3, 2]);
    await operator.inspect(operator.page);
    await operator.open('Enable');
    await operator.confirm('Enable');
    await operator.sees('Enabled, healthy');
    assert.deepEqual(await searchCounts(shop), [3, 3, 3]);
  },
  async 'create and delete a persistent instance'(operator, shop) {
    // The health check needs a port that accepts connections.
    const address = new URL(shop.console).host;
    await openService(operator, 'staging', 'mall-search');
    await (await operator.main.getByRole('link', { name: 'Add an instance' }).isVisible()
      ? operator.open('Add an instance') : operator.menu('Add an instance'));
    await operator.type('Address', address);
    await operator.type('Weight', '2.5');
    await operator.confirm('Add instance');
    await operator.sees('Persistent, via Nacos', 'TCP');
    const added = (await listed(shop, 'staging', 'mall-search')).find(host => addressOf(host) === address);
    assert.deepEqual([added.ephemeral, added.healthy, added.weight], [false, true, 2.5]);
    assert.deepEqual(await searchCounts(shop), [3, 4, 3]);
    await operator.menu('Delete…');
    await operator.confirm('Delete');
    assert.deepEqual(await searchCounts(shop), [3, 3, 3]);
  },
};
