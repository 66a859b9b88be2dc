// Users and tokens. The first administrator ends the permissions of anonymous operators, so these jobs run last.

const assert = require('node:assert/strict');

const PASSWORD = 'correct-horse';

const statusWith = async (shop, path, authorization) => (await fetch(shop.console + path, { headers: { authorization } })).status;

module.exports = {
  async 'create the administrator, a user and a service account'(operator, shop) {
    await operator.go('Access');
    await operator.open('Create administrator');
    await operator.type('Setup secret', shop.setupSecret);
    await operator.type('Name', 'ada');
    await operator.type('Password', PASSWORD);
    await operator.open('Create administrator');
    await operator.sees('You are logged in as');

    await operator.open('New user');
    await operator.type('Name', 'bob');
    await operator.type('Password', PASSWORD);
    await operator.check(/^Operator/);
    await operator.type('Scopes', 'namespace:dev');
    await operator.confirm('Create user');
    await operator.sees('namespace:dev');
    const bob = `Basic ${btoa(`bob:${PASSWORD}`)}`;
    assert.equal(await statusWith(shop, '/v1/configs/dev/SHOP/order-service.yaml', bob), 200);
    assert.equal(await statusWith(shop, '/v1/configs/public/SHOP/order-service.yaml', bob), 403);

    await operator.open('Service accounts');
    await operator.open('New service account');
    await operator.type('Name', 'ci');
    await operator.confirm('Create service account');
    const token = `Bearer ${await operator.main.locator('.notice + .code pre').innerText()}`;
    assert.equal(await statusWith(shop, '/v1/services', token), 200);
    await operator.open('All service accounts');
    await operator.menu('Delete service account');
    await operator.confirm('Delete service account');
    await operator.sees('No service accounts yet');
    assert.equal(await statusWith(shop, '/v1/services', token), 401);
  },
};
