// Lets a scenario drive the browser, for `tests/scenarios/server/single_sign_on/oidc.rs`. Each line of standard input is a
// JSON array with an action and its arguments. The response is `PAGE` and a JSON object that describes the page.

const readline = require('node:readline');
const { chromium } = require('playwright-core');

async function main(browser) {
  let page;
  // The latest request to the OIDC callback, as an eavesdropper would record it.
  let callback;
  const actions = {
    async restart() {
      await page?.context().close();
      page = await (await browser.newContext({ ignoreHTTPSErrors: true, locale: 'en' })).newPage();
      page.setDefaultTimeout(120000);
      page.on('request', request => {
        if (new URL(request.url()).pathname.endsWith('/login/oidc/callback')) callback = request;
      });
    },
    open: url => page.goto(url),
    fill: (selector, text) => page.fill(selector, text),
    follow: selector => Promise.all([page.waitForEvent('load'), page.click(selector)]),
  };
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [action, ...values] = JSON.parse(line);
    await actions[action](...values);
    const recorded = callback && { url: callback.url(), cookies: await callback.headerValue('cookie') };
    console.log(`PAGE ${JSON.stringify({ url: page.url(), text: await page.innerText('body'), callback: recorded })}`);
    callback = undefined;
  }
}

chromium.launch({ executablePath: '/usr/bin/chromium', args: ['--disable-gpu'] })
  .then(browser => main(browser).finally(() => browser.close()));
