// The fourteen jobs for which operators open a console. Each starts on the first page.

async function openStock(operator) {
  await operator.search('example.Stock');
  if (operator.page.url().includes('/search')) await operator.open('org.example.Stock');
}

async function openConfiguration(operator, key) {
  await operator.go('Configuration');
  await operator.type('Key', key);
  await operator.open('Create');
}

module.exports = {
  async 'find the providers and consumers'(operator) {
    await openStock(operator);
    await operator.sees('4 of 4 instances take calls', 'warehouse', 'checkout');
  },
  async 'learn why a service has no provider'(operator) {
    await operator.open('org.example.Price');
    await operator.sees('The last provider left', '10.0.0.9:20880', 'Lease expired');
  },
  async 'drain a host and bring it back'(operator) {
    await operator.search('10.0.0.2');
    await operator.type('Reason', 'deployment at ten');
    await operator.open('Drain');
    await operator.sees('✓ Safe to stop');
    await operator.open('Bring back');
    await operator.sees('Brought back');
  },
  async 'learn why an instance vanished'(operator) {
    await operator.search('10.0.0.9');
    await operator.sees('Lease expired');
  },
  async 'change a time-out and undo it'(operator) {
    await openStock(operator);
    await operator.open('Time-out');
    await operator.type('Time-out (ms)', '2500');
    await operator.type('Reason', 'slow database');
    await operator.open('Publish');
    await operator.sees(/^\+.*timeout: 2500/);
    await operator.open('Undo');
    await operator.sees(/^-.*timeout: 2500/);
  },
  async 'give a new version a tenth of the calls'(operator) {
    await openStock(operator);
    await operator.open('Share traffic');
    await operator.type('Or all with this parameter', 'revision=1.5');
    await operator.type('Percent of the calls', '10');
    await operator.open('Try');
    await operator.sees('Of 4 instances 4 remain');
    await operator.open('Publish');
    await operator.sees('weight: 300');
    await operator.open('Undo');
  },
  async 'edit a configuration and go back'(operator) {
    const key = operator.usesKeyboard ? 'mail.properties' : 'pool.properties';
    await openConfiguration(operator, key);
    for (const text of ['size=10', 'size=20']) {
      await operator.type('Text', text);
      await operator.open('Publish');
      await operator.open(key);
    }
    await operator.open('History');
    await operator.open('Go back to this');
    await operator.open('Publish');
    await operator.sees('+size=10');
  },
  async 'find the author of a change'(operator) {
    await operator.open('All changes');
    await operator.sees('slow database', 'ada');
  },
  async 'see everything on a host'(operator) {
    await operator.search('10.0.1.1');
    await operator.sees('org.example.Stock', 'org.example.Price');
  },
  async 'see calls by method and caller'(operator) {
    await operator.search('Greeter');
    await operator.open('Calls');
    await operator.sees('Greeter greet');
    await operator.open('portal', operator.main.getByRole('group', { name: 'Callers' }));
  },
  async 'call a method'(operator) {
    await operator.search('Greeter');
    await operator.open('Test call');
    await operator.type('Arguments (JSON array)', '["Grace", 0]');
    await operator.type('Attachments (JSON object)', '{"user": "ada"}');
    await operator.open('Call');
    await operator.sees(/\d+ Grace/);
  },
  async 'list applications, versions and missing providers'(operator) {
    await operator.open(/Without a provider/);
    await operator.sees('org.example.Price');
    await operator.go('Applications');
    await operator.sees('billing-0', '3.3.6');
  },
  async 'check the registry'(operator) {
    await operator.go('Centre');
    await operator.sees('leader', 'Connections', 'Pushes');
  },
  async 'compare two instances'(operator) {
    await openStock(operator);
    await operator.select('10.0.0.1:20880');
    await operator.select('10.0.0.4:20880');
    await operator.open('Compare');
    await operator.sees('revision', '1.4', '1.5');
  },
};
