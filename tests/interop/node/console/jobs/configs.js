// Configurations: the editor, reviews, the history, canary releases, and the log of changes.

const assert = require('node:assert/strict');

const PAYMENT = 'payment-service.yaml';
const TENANTS = { production: '', staging: 'staging', 开发环境: 'dev' };

/** The text that a Nacos client gets. */
const served = (shop, tenant, dataId) => shop.nacos('GET', 'cs/configs', { tenant, group: 'SHOP', dataId });

const pathOf = (tenant, key) => `/v1/configs/${tenant || 'public'}/SHOP/${key}`;

async function openConfig(operator, namespace, key) {
  await operator.switchTo(namespace);
  await operator.go('Configurations');
  await operator.open(key);
}

async function write(operator, key, text) {
  await operator.type(`Content of ${key}`, text);
  await operator.sees('Draft, saved at');
}

/** Waits until exactly these listeners of the payment service have read the gray text. */
function haveCanaryContent(shop, tenant, addresses) {
  return shop.eventually(async () => {
    const { listeners } = await shop.api('GET', `${pathOf(tenant, PAYMENT)}/listeners`);
    assert.ok(listeners.every(listener => listener.current));
    assert.deepEqual(listeners.filter(listener => listener.canary).map(listener => listener.reported_address), addresses);
  });
}

module.exports = {
  async 'create a configuration with one name in three namespaces'(operator, shop) {
    for (const [namespace, tenant] of Object.entries(TENANTS)) {
      await operator.switchTo(namespace);
      await operator.go('Configurations');
      await operator.open('New configuration');
      await operator.type('Data ID', 'refund.yaml');
      await operator.type('Group', 'SHOP');
      await operator.confirm('Edit content');
      await write(operator, 'refund.yaml', `stage: ${tenant || 'public'}\n`);
      await operator.type('Tags', 'refunds');
      await operator.open('Review and publish');
      await operator.sees(namespace, 'The content is valid YAML');
      await operator.confirm('Publish');
      await operator.sees('is live');
    }
    for (const tenant of Object.values(TENANTS)) {
      assert.equal(await served(shop, tenant, 'refund.yaml'), `stage: ${tenant || 'public'}\n`);
    }

    await operator.go('Configurations');
    await operator.choose('Tag', 'refunds');
    await operator.sees('1 configuration.');
    await operator.select('refund.yaml');
    await operator.open('Delete…');
    await operator.confirm('Delete');
    await assert.rejects(served(shop, 'dev', 'refund.yaml'));
    await operator.open(/Deleted/);
    await operator.open('Restore');
    await operator.confirm('Restore');
    assert.equal(await served(shop, 'dev', 'refund.yaml'), 'stage: dev\n');
    for (const tenant of Object.values(TENANTS)) await shop.api('DELETE', pathOf(tenant, 'refund.yaml'));
  },

  async 'edit a configuration, see who has it, compare and roll back'(operator, shop) {
    const before = await served(shop, 'staging', PAYMENT);
    const inProduction = await served(shop, '', PAYMENT);
    const { version } = await shop.api('GET', pathOf('staging', PAYMENT));
    await openConfig(operator, 'staging', PAYMENT);
    await operator.sees('All 3 listeners have it', '******');
    await operator.open('Edit');
    await write(operator, PAYMENT, before.replace('attempts: 3', 'attempts: 3: 4'));
    await operator.sees(/Line \d+ is not valid YAML/);
    assert.match(await operator.main.locator('.line.invalid').textContent(), /attempts/);

    await write(operator, PAYMENT, before.replace('attempts: 3', 'attempts: 5'));
    await operator.sees('Valid YAML');
    await operator.open('Review and publish');
    await operator.sees('3 clients will receive this');
    await operator.type('Reason', 'The bank is slow');
    await operator.confirm('Publish to 3 clients');
    await operator.sees(`3 of 3 clients have version ${version + 1}`);
    assert.equal(await served(shop, 'staging', PAYMENT), before.replace('attempts: 3', 'attempts: 5'));
    assert.equal(await served(shop, '', PAYMENT), inProduction);

    await operator.open(/^\s*Listeners/);
    const { listeners } = await shop.api('GET', `${pathOf('staging', PAYMENT)}/listeners`);
    await operator.sees('zone=canary', ...listeners.map(listener => listener.reported_address));
    await operator.open(/^\s*History/);
    await operator.sees(`What version ${version + 1} changed`, 'The bank is slow', '3 → 5');
    await operator.open('Roll back to this');
    await operator.confirm('Roll back');
    await operator.sees(`3 of 3 clients have version ${version + 2}`);
    assert.equal(await served(shop, 'staging', PAYMENT), before);
    await operator.go('Changes');
    await operator.sees('rolled back', 'The bank is slow');
  },

  async 'merge an edit with that of a colleague, and undo it'(operator, shop) {
    const before = await served(shop, 'dev', PAYMENT);
    const theirs = before.replace('port: 8080', 'port: 9090').replace('attempts: 3', 'attempts: 4');
    await openConfig(operator, '开发环境', PAYMENT);
    await operator.open('Edit');
    await write(operator, PAYMENT, before.replace('attempts: 3', 'attempts: 6'));
    await shop.api('PUT', `${pathOf('dev', PAYMENT)}?if_match=*`, theirs);
    await operator.open('Review and publish');
    await operator.check('My lines');
    await operator.confirm('Merge and review');
    await operator.confirm('Publish to 3 clients');
    assert.equal(await served(shop, 'dev', PAYMENT), theirs.replace('attempts: 4', 'attempts: 6'));
    await operator.sees('3 of 3 clients have');
    await operator.open('Undo');
    await operator.confirm('Undo');
    assert.equal(await served(shop, 'dev', PAYMENT), theirs);
    await shop.api('PUT', `${pathOf('dev', PAYMENT)}?if_match=*`, before);
  },

  async 'release to one listener, then to a label, then to all'(operator, shop) {
    const before = await served(shop, '', PAYMENT);
    const gray = before.replace('backoff: 200ms', 'backoff: 500ms');
    const { listeners } = await shop.api('GET', `${pathOf('', PAYMENT)}/listeners`);
    const canary = listeners.find(listener => listener.labels.includes('zone=canary')).reported_address;
    const other = listeners.find(listener => listener.reported_address !== canary).reported_address;
    await openConfig(operator, 'production', PAYMENT);
    await operator.open('Edit');
    await write(operator, PAYMENT, gray);
    await operator.open('Review and publish');
    await operator.open('Start a canary release instead');
    await operator.select(other);
    await operator.open('Start canary release');
    await operator.sees('1 client will receive this');
    await operator.confirm('Start canary release');
    await operator.sees('1 of 3 clients has the canary content');
    await haveCanaryContent(shop, '', [other]);
    assert.equal(await served(shop, '', PAYMENT), before);
    await operator.open('Abort canary release');
    await operator.confirm('Abort canary release');
    await haveCanaryContent(shop, '', []);

    await operator.open(/^\s*Rollout/);
    await operator.open('New canary release');
    await operator.check('By label');
    await operator.type('Label', 'zone=canary');
    await operator.open('Start canary release');
    await operator.confirm('Start canary release');
    await haveCanaryContent(shop, '', [canary]);
    await operator.open('Review and publish to all');
    await operator.confirm('Publish to 2 clients');
    await operator.sees('3 of 3 clients have');
    assert.equal(await served(shop, '', PAYMENT), gray);
    await shop.api('PUT', `${pathOf('', PAYMENT)}?if_match=*`, before);
  },

  async 'indent with the keyboard, and find the draft again'(operator) {
    await openConfig(operator, 'staging', 'order-service.yaml');
    await operator.open('Edit');
    await operator.type('Content of order-service.yaml', 'order:');
    for (const key of ['Enter', 'a', ':', 'Enter', 'Shift+Tab', 'Tab', 'b']) await operator.page.keyboard.press(key);
    await operator.sees('Draft, saved at');
    await operator.go('Configurations');
    await operator.sees('Your draft');
    await operator.open('order-service.yaml');
    await operator.open('Open your draft');
    assert.equal(await operator.main.locator('textarea').inputValue(), 'order:\n  a:\n    b');
    assert.equal(await operator.main.locator('.sheet .name').first().textContent(), 'order');
    await operator.open('Discard draft');
  },
};
