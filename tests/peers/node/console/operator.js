// Uses a page by its visible labels, with the mouse or with the keyboard alone.

const MAX_TABS = 300;

class Operator {
  constructor(page, usesKeyboard) {
    Object.assign(this, { page, usesKeyboard, main: page.locator('main'), steps: 0 });
  }

  /** Fails if Tab does not reach the element. */
  async focus(locator) {
    const element = await locator.first().elementHandle();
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

  /** Follows a link or presses a button, and waits for the next page. */
  async open(name, within = this.main) {
    const control = within.locator('a, button').filter({ hasText: name instanceof RegExp ? name : new RegExp(`^${name}$`) });
    await Promise.all([this.page.waitForEvent('load'), this.activate(control, 'Enter')]);
  }

  go(section) {
    return this.open(section, this.page.locator('body > nav'));
  }

  async type(label, text) {
    await this.activate(this.main.getByLabel(label, { exact: true }));
    await this.page.keyboard.press('Control+a');
    await this.page.keyboard.insertText(text);
  }

  select(row) {
    return this.activate(this.main.getByLabel(`Select ${row}`), 'Space');
  }

  async search(text) {
    this.steps++;
    await (this.usesKeyboard ? this.page.keyboard.press('/') : this.page.click('#search'));
    await this.page.keyboard.insertText(text);
    await Promise.all([this.page.waitForEvent('load'), this.page.keyboard.press('Enter')]);
  }

  async sees(...texts) {
    for (const text of texts) await this.main.getByText(text).filter({ visible: true }).first().waitFor();
  }
}

module.exports = { Operator };
