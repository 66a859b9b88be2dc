// Does the jobs in `jobs/` on `orana demo`, and checks the accessibility of the pages. Prints one line for each step.
//
//     main.js --orana PROGRAM [--only FILE_OF_JOBS] [--keyboard] [--screenshots DIRECTORY]

const assert = require('node:assert/strict');
const fs = require('node:fs');
const { parseArgs } = require('node:util');
const axe = require('axe-core');
const { chromium } = require('playwright-core');
const { Operator } = require('./operator.js');
const { Shop } = require('./shop.js');

const { values: options } = parseArgs({
  options: {
    orana: { type: 'string' }, only: { type: 'string' }, keyboard: { type: 'boolean' }, screenshots: { type: 'string' },
  },
});
const STOCK = '/services/com.shop.StockService::';
const PAYMENT = '/configs/public/SHOP/payment-service.yaml';
const PAGES = {
  overview: '/', services: '/services', service: STOCK, routing: `${STOCK}/routing`, consumers: `${STOCK}/consumers`,
  applications: '/applications', application: '/applications/stock-service', address: '/addresses/127.0.0.1',
  rules: '/rules', configurations: '/configs', configuration: PAYMENT, listeners: `${PAYMENT}/listeners`,
  gray: `${PAYMENT}/rollout`, history: `${PAYMENT}/history`, import: '/transfer/import', monitor: '/monitor?from=5m',
  events: '/events', webhooks: '/webhooks',
  changes: '/changes', clients: '/clients', tree: '/tree?path=/dubbo', cluster: '/cluster', namespaces: '/namespaces',
  access: '/access', search: '/search?q=stock', login: '/login',
};
const SCREENSHOTS = ['overview', 'services', 'service', 'configuration', 'cluster', 'monitor'];
const SCREENSHOT_DELAY = 270000;
const VARIANTS = [1440, 390].flatMap(width =>
  ['light', 'dark'].flatMap(theme => ['en', 'zh'].map(lang => ({ width, theme, lang }))));
const failures = [];

async function step(name, action) {
  const start = Date.now();
  try {
    const details = await action();
    console.log(`${name}: ${((Date.now() - start) / 1000).toFixed(1)} s ${details ?? ''}`);
  } catch (error) {
    failures.push(name);
    const place = error.stack.match(/jobs\/[\w-]+\.js:\d+/)?.[0] ?? '';
    console.log(`${name}: FAILED ${place}: ${error.message}`);
  }
}

async function show(page, path, { width, theme, lang }) {
  await page.setViewportSize({ width, height: 900 });
  const response = await page.goto(`${path}${path.includes('?') ? '&' : '?'}lang=${lang}&theme=${theme}`);
  assert.equal(response.status(), 200);
}

/** Fails on a violation of axe, a page that is too wide, or a missing translation. */
async function inspect(page) {
  await page.evaluate(axe.source);
  const violations = await page.evaluate(async () => {
    const part = document.querySelector('dialog:modal') ?? document;
    const { violations } = await axe.run(part, { resultTypes: ['violations'], preload: false });
    return violations.map(({ id, nodes }) => `${id}: ${nodes[0].html} ${nodes[0].failureSummary}`);
  });
  assert.ok(!violations.length, violations.join('\n'));
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), 'the page is too wide');
  assert.doesNotMatch(await page.innerText('body'), /⟦|\{\$\w+\}/);
}

async function doJobs(page, shop, file) {
  for (const [name, job] of Object.entries(require(`./jobs/${file}`))) {
    await step(name, async () => {
      const operator = Object.assign(new Operator(page, options.keyboard), { inspect });
      await page.setViewportSize({ width: 1440, height: 900 });
      await page.goto('/');
      try {
        await job(operator, shop);
      } catch (error) {
        error.message += `\n${page.url()} shows: ${(await operator.main.innerText()).replace(/\s+/g, ' ').slice(0, 1500)}`;
        throw error;
      }
      return `in ${operator.steps} steps`;
    });
  }
}

async function inspectPages(page) {
  for (const [index, [name, path]] of Object.entries(PAGES).entries()) {
    // Tier 2 has one variant of each page.
    for (const variant of process.env.SUITE === 'long' ? VARIANTS : [VARIANTS[index % VARIANTS.length]]) {
      await step(`accessibility: ${name} ${Object.values(variant).join(' ')}`, async () => {
        await show(page, path, variant);
        await inspect(page);
      });
    }
  }
}

async function main() {
  const shop = await Shop.start(options.orana);
  const browser = await chromium.launch({ executablePath: '/usr/bin/chromium', args: ['--disable-gpu'] });
  const context = await browser.newContext({ baseURL: shop.console, locale: 'en-GB' });
  context.setDefaultTimeout(options.only ? 12000 : 40000);
  const page = await context.newPage();
  page.on('pageerror', error => step('scripts of the page', () => Promise.reject(error)));
  page.on('dialog', dialog => dialog.accept());
  // The charts need some minutes of calls.
  if (options.screenshots) await page.waitForTimeout(SCREENSHOT_DELAY);
  for (const name of options.screenshots ? SCREENSHOTS : []) {
    await show(page, PAGES[name], VARIANTS[name === 'monitor' ? 3 : 0]);
    await page.screenshot({ path: `${options.screenshots}/${name}.png` });
  }
  if (!options.only || options.only === 'pages') await inspectPages(page);
  const files = fs.readdirSync(`${__dirname}/jobs`).sort();
  for (const file of files.filter(file => !options.only || file === `${options.only}.js`)) await doJobs(page, shop, file);
  await browser.close();
  await shop.stop();
  console.log(`${failures.length} failed`);
}

main();
