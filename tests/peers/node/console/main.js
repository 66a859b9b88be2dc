// Tests the console on the centre that `tests/scenarios/operator/console.rs` has filled. Prints one line for each step.
//
//     main.js URL SETUP_SECRET [DIRECTORY_FOR_SCREENSHOTS]

const assert = require('node:assert/strict');
const axe = require('axe-core');
const { chromium } = require('playwright-core');
const jobs = require('./jobs.js');
const { Operator } = require('./operator.js');

const [baseURL, secret, screenshots] = process.argv.slice(2);
const STOCK = '/services/org.example.Stock::';
const CONFIGURATION = '/configs/public/dubbo/pool.properties';
const PAGES = {
  now: '/', services: '/services', service: STOCK, routing: `${STOCK}?tab=explain`,
  applications: '/applications', application: '/applications/warehouse', address: '/addresses/10.0.0.2',
  rules: '/rules', change: '/change?intent=share&service=org.example.Stock::',
  configurations: '/configs', configuration: CONFIGURATION, monitor: '/monitor?from=5m',
  centre: '/centre', users: '/centre?tab=users', 'self-check': '/centre?tab=self_check', login: '/login',
};
const VARIANTS = [1280, 360].flatMap(width =>
  ['light', 'dark'].flatMap(theme => ['en', 'zh'].map(lang => ({ width, theme, lang }))));
const failures = [];

async function step(name, action) {
  const start = Date.now();
  try {
    const details = await action();
    console.log(`${name}: ${((Date.now() - start) / 1000).toFixed(1)} s ${details ?? ''}`);
  } catch (error) {
    failures.push(name);
    console.log(`${name}: FAILED: ${error.message}`);
  }
}

async function visit(context, path) {
  const page = await context.newPage();
  page.on('pageerror', error => step('scripts of the page', () => Promise.reject(error)));
  await page.goto(path);
  return new Operator(page, false);
}

async function show(page, path, { width, theme, lang }) {
  await page.setViewportSize({ width, height: 800 });
  const response = await page.goto(`${path}${path.includes('?') ? '&' : '?'}lang=${lang}&theme=${theme}`);
  assert.equal(response.status(), 200);
}

async function checkAccessibility(page) {
  await page.evaluate(axe.source);
  const violations = await page.evaluate(async () => {
    const { violations } = await axe.run({ resultTypes: ['violations'], preload: false });
    return violations.map(({ id, nodes }) => `${id}: ${nodes[0].html} ${nodes[0].failureSummary}`);
  });
  assert.ok(!violations.length, violations.join('\n'));
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), 'the page is too wide');
}

async function post(path, fields) {
  const response = await fetch(baseURL + path, { method: 'POST', body: JSON.stringify(fields) });
  assert.ok(response.ok, await response.text());
}

const checks = {
  async 'live update'(operator) {
    await operator.page.goto(STOCK);
    await post('/v1/drains', { address: '10.0.0.2', reason: 'deployment at ten' });
    await operator.sees('3 of 4 instances take calls', 'Drained');
  },
  async 'conflict of two editors'(operator) {
    await operator.page.goto(CONFIGURATION);
    const colleague = await visit(operator.page.context(), CONFIGURATION);
    for (const [editor, text] of [[colleague, 'size=30'], [operator, 'size=40']]) {
      await editor.type('Text', text);
      await editor.open('Publish');
    }
    await operator.sees('Your text is kept', '-size=30', '+size=40');
    await checkAccessibility(operator.page);
    await colleague.page.close();
  },
  async 'a draft outlasts its page'(operator) {
    const { page } = operator;
    await page.goto('/configs/public/dubbo/draft.properties');
    await page.route(/\/draft\?/, route => route.fulfill({ status: 503 }), { times: 1 });
    await page.fill('textarea', 'size=5');
    await page.getByText('The draft is not saved').waitFor();
    await page.reload();
    await Promise.all([page.waitForResponse(/\/draft\?/), operator.type('Text', 'size=50')]);
    await page.goto('/configs/public/dubbo/draft.properties');
    await checkAccessibility(page);
    await operator.open('Open');
    assert.equal(await page.inputValue('textarea'), 'size=50');
    await operator.open('Save as draft');
    await operator.open('Discard');
    assert.ok(!(await page.innerText('main')).includes('unpublished draft'));
  },
  async 'markup in names, parameters and metadata'({ page }) {
    const markup = '"\'><img id=injected src=x onerror=alert(1)>';
    for (const [port, note] of [[3, markup], [4, '']]) {
      await post('/v1/instances', { service: 'notes', address: `10.6.6.6:${port}`, ttl: '1h', metadata: { note } });
    }
    const name = encodeURIComponent(`z${markup}`);
    for (const path of [
      '/addresses/10.6.6.6', `/search?q=${name}`, `/services?q=${name}`, `/applications/${name}`,
      ...['instances', 'explain', 'journal', 'test'].map(tab => `/services/${name}::?tab=${tab}`),
      `/change?intent=compare&service=${name}::&addresses=10.6.6.6:1,10.6.6.6:2`,
      '/change?intent=compare&service=notes&addresses=10.6.6.6:3,10.6.6.6:4',
    ]) {
      await page.goto(path);
      assert.equal(await page.locator('#injected').count(), 0, path);
      assert.ok((await page.innerText('main')).includes(markup), `${path} does not show the text`);
    }
  },
  async 'without JavaScript'({ page }) {
    const context = await page.context().browser().newContext({ baseURL, javaScriptEnabled: false });
    await jobs['change a time-out and undo it'](await visit(context, '/'));
    await context.close();
  },
};

async function main() {
  const browser = await chromium.launch({ executablePath: '/usr/bin/chromium', args: ['--disable-gpu'] });
  const context = await browser.newContext({ baseURL, locale: 'en-GB' });
  const operator = await visit(context, '/');
  const { page } = operator;
  await step('first page', async () => {
    const sizes = await page.evaluate(() => performance.getEntries().map(entry => entry.transferSize ?? 0));
    const bytes = sizes.reduce((sum, size) => sum + size);
    assert.ok(bytes > 0 && bytes <= 60_000, `${bytes} bytes`);
    return `${bytes} bytes`;
  });
  await step('first administrator', async () => {
    await operator.open('Log in', page);
    await operator.type('Setup secret', secret);
    await operator.type('Name', 'ada');
    await operator.type('Password', 'correct-horse');
    await operator.open(/administrator/);
    await page.getByText('Log out · ada').waitFor();
  });
  for (const usesKeyboard of [false, true]) {
    for (const [name, job] of Object.entries(jobs)) {
      await step(`${usesKeyboard ? 'keyboard' : 'mouse'}: ${name}`, async () => {
        const operator = new Operator(page, usesKeyboard);
        await page.goto('/');
        await job(operator);
        return `in ${operator.steps} steps`;
      });
    }
  }
  for (const [name, check] of Object.entries(checks)) await step(name, () => check(operator));
  await post('/v1/changes', { intent: 'route', service: 'org.example.Stock', then: 'revision=1.4' });
  for (const [index, [name, path]] of Object.entries(PAGES).entries()) {
    // Tier 2 has one variant for every third page.
    const short = index % 3 === 0 ? [VARIANTS[index % VARIANTS.length]] : [];
    for (const variant of process.env.SUITE === 'long' ? VARIANTS : short) {
      await step(`accessibility: ${name} ${Object.values(variant).join(' ')}`, async () => {
        await show(page, path, variant);
        await checkAccessibility(page);
      });
    }
  }
  for (const name of screenshots ? ['now', 'services', 'service', 'address', 'monitor'] : []) {
    await show(page, PAGES[name], VARIANTS[name === 'monitor' ? 3 : 0]);
    await page.screenshot({ path: `${screenshots}/${name}.png` });
  }
  await browser.close();
  console.log(`${failures.length} failed`);
}

main();
