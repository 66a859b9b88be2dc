// Starts and stops the Java applications of one drill, each with its own loopback address and home directory.

const assert = require('node:assert/strict');
const { spawn } = require('node:child_process');
const { once } = require('node:events');
const fs = require('node:fs');
const net = require('node:net');
const os = require('node:os');
const path = require('node:path');
const readline = require('node:readline');

const MAX_WAIT = 180000;
const KEPT_LINES = 300;
const SHOWN_LINES = 15;
const OPENED_PACKAGES = [
  'lang', 'lang.invoke', 'lang.reflect', 'io', 'math', 'net', 'nio', 'text', 'time', 'util', 'util.concurrent',
];
const JAVA_OPTIONS = [
  '-Xmx256m', '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1', '-Djava.net.preferIPv4Stack=true',
  '-XX:+UnlockDiagnosticVMOptions', '-XX:-BytecodeVerificationRemote',
  ...OPENED_PACKAGES.map(name => `--add-opens=java.base/java.${name}=ALL-UNNAMED`),
];
const running = new Set();
process.on('exit', () => running.forEach(application => application.discard()));

const pairs = (settings, prefix = '') => Object.entries(settings).map(([key, value]) => `${prefix}${key}=${value}`);

async function freePort(host) {
  const server = net.createServer().listen(0, host);
  await once(server, 'listening');
  const { port } = server.address();
  await once(server.close(), 'close');
  return port;
}

class Application {
  constructor(name, host, javaArguments) {
    const home = fs.mkdtempSync(path.join(os.tmpdir(), 'orana-drill-'));
    // Otherwise the Nacos client reports the address of a real network interface.
    const properties = { 'user.home': home, 'java.io.tmpdir': home, 'com.alibaba.nacos.client.local.ip': host };
    const child = spawn('java', [...JAVA_OPTIONS, ...pairs(properties, '-D'), ...javaArguments]);
    Object.assign(this, { name, host, home, child, lines: [], ended: once(child, 'close') });
    for (const output of [child.stdout, child.stderr]) {
      readline.createInterface(output).on('line', line => {
        if (this.lines.push(line) > KEPT_LINES) this.lines.shift();
        this.onLine?.(line);
      });
    }
    running.add(this);
  }

  /** Waits for the next line that matches, and returns the text of the match. */
  prints(pattern) {
    return new Promise((resolve, reject) => {
      const fail = () => {
        reject(new Error(`${this.name} did not print ${pattern}:\n${this.lines.slice(-SHOWN_LINES).join('\n')}`));
      };
      setTimeout(fail, MAX_WAIT).unref();
      this.ended.then(fail, reject);
      this.onLine = line => pattern.test(line) && resolve(line.match(pattern)[0]);
    });
  }

  /** Like `prints`, but skips the errors that any application may have right after its start. */
  async keepsPrinting(pattern) {
    await this.prints(pattern);
    await new Promise(resume => setTimeout(resume, 2000));
    return this.prints(pattern);
  }

  /** Sends a command, and waits for a line that matches. */
  ask(command, pattern) {
    this.child.stdin.write(`${command}\n`);
    return this.prints(pattern);
  }

  /** Only SIGKILL also ends a suspended process. */
  discard() {
    running.delete(this);
    this.child.kill('SIGKILL');
    fs.rmSync(this.home, { recursive: true, force: true, maxRetries: 3 });
  }
}

class Stage {
  constructor(shop, programs, number) {
    Object.assign(this, { shop, programs, number, applications: [] });
  }

  /** The URL of the demo for `zookeeper`, `nacos` or `eureka`. */
  registry(protocol) {
    return `${protocol}://${this.shop.addresses[protocol]}`;
  }

  /** `settings` are the arguments of `GenericApplication`. */
  dubbo(program, role, name, settings) {
    return this.start(program, 'GenericApplication', name, (host, port) =>
      [role, ...pairs({ name, host, port, ...settings })]);
  }

  /** `settings` are the arguments of `SpringCalls`. As in most systems, consumers are registered web applications. */
  spring(role, name, settings) {
    return this.start('springcalls', 'SpringCalls', name, (host, port) => [role, ...pairs({
      name, host, port, rate: 1, 'server.address': host, 'server.port': port,
      'spring.main.web-application-type': 'servlet', 'eureka.client.register-with-eureka': true,
      'eureka.instance.instance-id': `${host}:${name}:${port}`, ...settings,
    })], role === 'provider' ? /^READY/ : /Started SpringCalls/);
  }

  /** `properties` are those of Spring. */
  alibaba(name, properties) {
    return this.start('alibaba', 'AlibabaApplication', name, (host, port) => pairs({
      'spring.application.name': name, 'server.address': host, 'server.port': port,
      'spring.cloud.nacos.server-addr': this.shop.addresses.nacos, 'spring.cloud.nacos.discovery.ip': host,
      ...properties,
    }, '--'));
  }

  /** Publishes a config with the API of Nacos. */
  async publish(parameters, headers = {}) {
    const body = new URLSearchParams({ group: 'DEFAULT_GROUP', ...parameters });
    const url = `http://${this.shop.addresses.nacos}/nacos/v1/cs/configs`;
    assert.equal(await (await fetch(url, { method: 'POST', headers, body })).text(), 'true');
  }

  async start(program, main, name, argumentsFor, started = /^READY/) {
    const host = `127.${100 + this.number}.0.${11 + this.applications.length}`;
    const words = [`org.orana.interop.${main}`, ...argumentsFor(host, await freePort(host))];
    const application = new Application(name, host, ['-cp', this.programs[program], ...words]);
    this.applications.push(application);
    await application.prints(started);
    return application;
  }

  async clear() {
    for (const application of this.applications.splice(0)) {
      application.discard();
      await application.ended;
    }
  }
}

module.exports = { Stage };
