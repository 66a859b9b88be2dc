// Uses a page by its visible labels, with the mouse or with the keyboard alone.

const MAX_TABS = 300;

const exactly = name => name instanceof RegExp ? name : new RegExp(`^\\s*${name.replace(/[.*+?^${}()|[\]\\]/g, '\\$&')}\\s*$`);

class Operator {
  constructor(page, usesKeyboard) {
    Object.assign(this, { page, usesKeyboard, steps: 0 });
    // The review if one lies over the page, or else the content.
    this.main = page.locator('body > dialog[data-review][open], body:not(:has(> dialog[data-review][open])) > main');
  }

  /** Fails if Tab does not reach the element. */
  async focus(locator) {
    const element = await locator.first().elementHandle();
    // After typing in the editor, Tab indents. The hint below the editor says to press Escape first.
    if (await this.page.locator('main textarea:focus').count()) await this.page.keyboard.press('Escape');
    for (let count = 0; count < MAX_TABS; count++) {
      const key = await element.evaluate(target => {
        const position = document.activeElement.compareDocumentPosition(target);
        return position && (position & Node.DOCUMENT_POSITION_FOLLOWING ? 'Tab' : 'Shift+Tab');
      });
      if (!key) return;
      // A live update has replaced the element.
      if (!await element.evaluate(target => target.isConnected)) return this.focus(locator);
      await this.page.keyboard.press(key);
    }
    throw new Error(`Tab does not reach ${locator}`);
  }

  async activate(locator, key) {
    this.steps++;
    if (!this.usesKeyboard) return locator.first().click();
    await this.focus(locator);
    if (key) await this.page.keyboard.press(key);
  }

  /** Does something that leads to another page or another review, and waits for that. */
  async leave(action) {
    await this.page.evaluate(() => {
      for (const shown of document.querySelectorAll('main, [data-review] > form')) shown.dataset.seen = '';
    });
    await action();
    await this.page.locator('main:not([data-seen]), [data-review] > form:not([data-seen])').first().waitFor();
    await this.page.waitForLoadState();
  }

  /** Follows a link or presses a button. `name` is its whole text or label, or a regular expression. */
  open(name, within = this.main) {
    const controls = within.locator('a, button').filter({ visible: true });
    const control = controls.filter({ hasText: exactly(name) }).or(controls.and(within.getByLabel(exactly(name))));
    return this.leave(() => this.activate(control, 'Enter'));
  }

  /** Opens an entry of the navigation. */
  go(section) {
    return this.open(new RegExp(`^${section}`), this.page.locator('.sidebar'));
  }

  /** Opens an entry of the first menu of further actions. */
  async menu(name, within = this.main) {
    await this.activate(within.locator('.menu > summary'), 'Enter');
    await this.open(name, within.locator('.menu[open]'));
  }

  /** Chooses a namespace by its name. */
  async switchTo(name) {
    await this.activate(this.page.locator('#namespaces > summary'), 'Enter');
    await this.open(new RegExp(`^\\s*${name}`), this.page.locator('#namespaces'));
  }

  /** Presses the main button of a review, after a look at its accessibility. */
  async confirm(name = /./) {
    await this.inspect?.(this.page);
    await this.leave(() => this.activate(this.main.locator('.foot .primary').filter({ hasText: name }), 'Enter'));
  }

  async type(label, text) {
    await this.activate(this.main.getByLabel(label, { exact: true }));
    await this.page.keyboard.press('Control+a');
    await this.page.keyboard.insertText(text);
  }

  /** Chooses an option of a list by its text. */
  async choose(label, option) {
    this.steps++;
    await this.main.getByRole('combobox', { name: label }).first().selectOption({ label: option });
  }

  /** Ticks a check box or a radio button. */
  async check(label) {
    this.steps++;
    await this.main.getByLabel(label).first().check({ force: true });
  }

  select(row) {
    return this.activate(this.main.getByLabel(`Select ${row}`), 'Space');
  }

  async search(text) {
    this.steps++;
    await (this.usesKeyboard ? this.page.keyboard.press('/') : this.page.click('#search'));
    await this.page.keyboard.insertText(text);
    await this.leave(() => this.page.keyboard.press('Enter'));
  }

  async sees(...texts) {
    for (const text of texts) await this.main.getByText(text).filter({ visible: true }).first().waitFor();
  }
}

module.exports = { Operator };
