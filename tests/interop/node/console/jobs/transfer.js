// Namespaces, and the ways on which configurations move between them.

const assert = require('node:assert/strict');

const KEY = 'order-service.yaml';

/** What a Nacos client gets. */
const textIn = (shop, tenant, dataId = KEY) => shop.nacos('GET', 'cs/configs', { tenant, group: 'SHOP', dataId });
const rowOf = (operator, text) => operator.main.locator('tbody tr', { hasText: text });

async function withNamespace(shop, id, job) {
  await shop.api('POST', '/v1/namespaces', { id });
  try {
    await job();
  } finally {
    for (const { group, data_id: key } of (await shop.api('GET', `/v1/configs?namespace=${id}`)).configs) {
      await shop.api('DELETE', `/v1/configs/${id}/${group}/${key}`);
    }
    await shop.api('DELETE', `/v1/namespaces/${id}`);
  }
}

module.exports = {
  async 'create, rename and delete a namespace'(operator, shop) {
    const names = async () => (await shop.nacos('GET', 'console/namespaces')).data.map(one => one.namespaceShowName);
    await operator.go('Namespaces');
    await operator.open('New namespace');
    await operator.type('Name', 'Load tests');
    await operator.type('ID', 'load tests');
    await operator.confirm('Create');
    await operator.sees('letters, digits, hyphens and underscores');
    await operator.type('ID', 'load');
    await operator.confirm('Create');
    await operator.open('Edit', rowOf(operator, 'Load tests'));
    await operator.type('Name', '压测');
    await operator.confirm('Save');
    assert.ok((await names()).includes('压测'));

    await operator.switchTo('压测');
    assert.equal(await rowOf(operator, 'staging').getByText('Delete').count(), 0);
    await operator.open('Delete', rowOf(operator, '压测'));
    await operator.confirm('Delete');
    assert.ok(!(await names()).includes('压测'));
  },

  async 'compare two namespaces'(operator, shop) {
    await operator.go('Namespaces');
    await operator.open('Compare', rowOf(operator, 'staging'));
    await operator.sees('production compared with staging');
    await operator.open(/differs?$/, rowOf(operator, KEY));
    const [first, second] = [await textIn(shop, ''), await textIn(shop, 'staging')];
    await operator.sees(second.split('\n').find(line => !first.includes(line)).trim());
  },

  async 'clone a configuration, and undo that'(operator, shop) {
    await withNamespace(shop, 'cloned', async () => {
      await operator.go('Configurations');
      await operator.select(KEY);
      await operator.open(/Clone to/);
      await operator.choose('Target namespace', 'cloned');
      await operator.confirm('Preview');
      await operator.sees('1 new, 0 changed', 'No running client is affected.');
      await operator.confirm('Create 1');
      assert.equal(await textIn(shop, 'cloned'), await textIn(shop, ''));
      await operator.open('Undo');
      await operator.confirm();
      await assert.rejects(textIn(shop, 'cloned'), /404/);
    });
  },

  async 'export configurations, and import them elsewhere'(operator, shop) {
    await withNamespace(shop, 'imported', async () => {
      await shop.nacos('POST', 'cs/configs', { tenant: 'imported', group: 'SHOP', dataId: KEY, content: 'old: 1' });
      await operator.go('Configurations');
      await operator.select(KEY);
      await operator.select('coupon-rules.json');
      await operator.open('Export');
      const download = operator.page.waitForEvent('download');
      await operator.activate(operator.main.getByRole('button', { name: 'Download 2 configurations' }), 'Enter');
      const file = await (await download).path();

      await operator.switchTo('imported');
      await operator.open('Import');
      await operator.main.getByLabel('ZIP file').setInputFiles(file);
      await operator.confirm('Preview');
      await operator.sees('1 new, 1 changed', 'nothing will be written');
      await operator.check(/^Overwrite/);
      await operator.confirm('Create 1, overwrite 1');
      for (const key of [KEY, 'coupon-rules.json']) {
        assert.deepEqual(await textIn(shop, 'imported', key), await textIn(shop, '', key));
      }
    });
  },
};
