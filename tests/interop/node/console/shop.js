// Runs `orana demo`, and asks its server as clients do.

const assert = require('node:assert/strict');
const { spawn } = require('node:child_process');
const { once } = require('node:events');
const fs = require('node:fs');
const readline = require('node:readline');

const MAX_WAIT = 30000;
const origin = address => new URL(address.includes('://') ? address : `http://${address}`).origin;

/** The JSON of a successful response, or its text if it has none. */
async function read(response) {
  const text = await response.text();
  assert.ok(response.ok, `${response.url}: ${response.status} ${text}`);
  return response.headers.get('content-type')?.includes('json') && text ? JSON.parse(text) : text;
}

class Shop {
  /** `demoArguments` are further arguments of `orana demo`. */
  static async start(orana, demoArguments = []) {
    const demo = spawn(orana, ['demo', '-o', 'json', ...demoArguments], { stdio: ['ignore', 'pipe', 'inherit'] });
    process.on('exit', () => demo.kill());
    const ended = once(demo, 'exit');
    const [line] = await Promise.race([once(readline.createInterface(demo.stdout), 'line'), ended]);
    assert.equal(typeof line, 'string', 'the demo has ended');
    const addresses = JSON.parse(line);
    return Object.assign(new Shop(), { demo, ended, addresses, console: origin(addresses.console) });
  }

  get setupSecret() {
    return fs.readFileSync(`${this.addresses.data}/setup-secret`, 'utf8').trim();
  }

  /** `path` starts with `/v1/`. A body that is no text is sent as JSON. */
  async api(method, path, body) {
    const isJson = body !== undefined && typeof body !== 'string';
    const headers = isJson ? { 'Content-Type': 'application/json' } : {};
    return read(await fetch(this.console + path, { method, headers, body: isJson ? JSON.stringify(body) : body }));
  }

  /** `path` is below `/nacos/v1/`, such as `cs/configs`, unless it starts with a slash. */
  async nacos(method, path, parameters = {}) {
    const url = new URL(path, `${origin(this.addresses.nacos)}/nacos/v1/`);
    url.search = new URLSearchParams(parameters);
    return read(await fetch(url, { method }));
  }

  /** `path` is below `/eureka/`, such as `apps`, unless it starts with a slash. */
  async eureka(path) {
    const url = new URL(path, `${origin(this.addresses.eureka)}/eureka/`);
    return read(await fetch(url, { headers: { Accept: 'application/json' } }));
  }

  /** Repeats a check until it throws no error. */
  async eventually(check, maxWait = MAX_WAIT) {
    const deadline = Date.now() + maxWait;
    for (;;) {
      try {
        return await check();
      } catch (error) {
        if (Date.now() > deadline) throw error;
        await new Promise(resume => setTimeout(resume, 200));
      }
    }
  }

  async stop() {
    this.demo.kill();
    await this.ended;
  }
}

module.exports = { Shop };
