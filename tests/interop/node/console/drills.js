// Plants the causes of `drill_causes.js` in real applications on `orana demo`, and finds each one in the console.
// With --blind, it leaves them running and prints only the errors, for a person who doesn't know the causes.
//
//     drills.js --orana PROGRAM --programs JSON [--large] [--blind] [--only NUMBER]
//
// --programs maps the names dubbo33, dubbo27, springcalls and alibaba to Java class paths.

const assert = require('node:assert/strict');
const { parseArgs } = require('node:util');
const { chromium } = require('playwright-core');
const { DRILLS } = require('./drill_causes.js');
const { Stage } = require('./drill_stage.js');
const { Operator } = require('./operator.js');
const { Shop } = require('./shop.js');

const { values: options } = parseArgs({
  options: {
    orana: { type: 'string' }, programs: { type: 'string' }, large: { type: 'boolean' }, blind: { type: 'boolean' },
    only: { type: 'string' },
  },
});
const MAX_ERROR_LENGTH = 400;
const MAX_DIAGNOSIS_TIME = 45000;
const MAX_STEPS = 3;

async function plantBlind(shop, drills) {
  console.log(shop.console);
  for (const { number, drill, stage } of drills) {
    try {
      const error = await drill.plant(stage);
      console.log(`${number}. application ${drill.application}: ${error.slice(0, MAX_ERROR_LENGTH)}`);
    } catch {
      // The details could give the cause away.
      console.log(`${number}. FAILED to plant; run it without --blind for the details`);
      await stage.clear();
    }
  }
  console.log('planted');
  await shop.ended;
}

async function diagnose(page, drill) {
  await page.goto('/');
  const operator = new Operator(page);
  await drill.diagnose(operator);
  assert.ok(operator.steps <= MAX_STEPS, `it took ${operator.steps} steps`);
  return operator;
}

async function diagnoseAll(shop, drills) {
  const browser = await chromium.launch({ executablePath: '/usr/bin/chromium', args: ['--disable-gpu'] });
  const viewport = { width: 1440, height: 900 };
  const context = await browser.newContext({ baseURL: shop.console, locale: 'en-GB', viewport });
  context.setDefaultTimeout(10000);
  const page = await context.newPage();
  let failures = 0;
  for (const { number, drill, stage } of drills) {
    try {
      await drill.plant(stage);
      // A wrong name becomes a problem only once it has lasted, and no event announces that.
      const operator = await shop.eventually(() => diagnose(page, drill), MAX_DIAGNOSIS_TIME);
      console.log(`${number}. ${drill.cause}: in ${operator.steps} steps`);
    } catch (error) {
      failures++;
      console.log(`${number}. ${drill.cause}: FAILED ${error.message}`);
    }
    await stage.clear();
  }
  await browser.close();
  await shop.stop();
  console.log(`${failures} failed`);
}

async function main() {
  // The handlers of the exit event stop all children, but a signal alone doesn't run them.
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit());
  assert.ok(!options.only || DRILLS[options.only - 1], `there is no drill ${options.only}`);
  const programs = JSON.parse(options.programs);
  const shop = await Shop.start(options.orana, options.large ? ['--large'] : []);
  const drills = DRILLS
    .map((drill, index) => ({ number: index + 1, drill, stage: new Stage(shop, programs, index + 1) }))
    .filter(({ number }) => !options.only || number === Number(options.only));
  await (options.blind ? plantBlind : diagnoseAll)(shop, drills);
  // Applications may still run if the demo has ended by itself.
  process.exit();
}

main();
