// Uses the console below a path, for `tests/scenarios/server/real_proxies.rs`. Prints `passed` at the end.
//
//     behind_proxy.js URL_WITH_PREFIX PASSWORD_OF_ROOT

const assert = require('node:assert/strict');
const { chromium } = require('playwright-core');

const [base, password] = process.argv.slice(2);

async function main(browser) {
  const page = await (await browser.newContext({ ignoreHTTPSErrors: true })).newPage();
  page.setDefaultTimeout(60000);
  const problems = [];
  page.on('pageerror', error => problems.push(error.message));
  page.on('request', request => request.url().startsWith(`${base}/`) || problems.push(request.url()));
  const answered = path => page.waitForResponse(response => response.url().startsWith(base + path) && response.ok());

  await page.goto(`${base}/services`);
  await page.fill('[name=name]', 'root');
  await page.fill('[name=password]', password);
  await Promise.all([answered('/v1/events'), page.click('[value=log_in]')]);
  assert.equal(page.url(), `${base}/services`);

  await page.keyboard.type('gc');
  await page.waitForURL(`${base}/configs`);

  await page.goto(`${base}/configs/public/dubbo/by-nginx/edit`);
  await Promise.all([answered('/configs/public/dubbo/by-nginx/check'), page.fill('.editor textarea', 'a=2')]);
  assert.deepEqual(problems, []);
  console.log('passed');
}

chromium.launch({ executablePath: '/usr/bin/chromium', args: ['--disable-gpu'] })
  .then(browser => main(browser).finally(() => browser.close()));
