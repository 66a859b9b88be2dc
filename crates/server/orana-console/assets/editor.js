// Adds line numbers, the mark of an error, and the keys for "try" and "publish" to the text area.
// Saves a draft while the user types, which also tells other users that the text is being edited.

import { PREFIX } from './prefix.js';

const SAVE_DELAY = 3000;

function saveDrafts(area) {
  let timer;
  const save = async () => {
    timer = null;
    const query = new URLSearchParams({ based_on: area.form.elements.etag?.value ?? '' });
    if (!area.value) return;
    const page = location.pathname.slice(location.pathname.startsWith(`${PREFIX}/`) ? PREFIX.length : 0);
    const request = fetch(`${PREFIX}/v1${page}/draft?${query}`, { method: 'PUT', body: area.value });
    // After a failure the text stays in the page, and the next input tries again.
    document.getElementById('unsaved').hidden = await request.then(response => response.ok, () => false);
  };
  area.addEventListener('input', () => { timer ??= setTimeout(save, SAVE_DELAY); });
  area.form.addEventListener('submit', () => { timer = clearTimeout(timer); });
}

for (const editor of document.querySelectorAll('.editor')) {
  const [numbers, area] = editor.children;
  const errorLine = Number(editor.dataset.error);
  const count = () => {
    numbers.textContent = area.value.split('\n').map((_, index) => (index + 1 === errorLine ? '▲ ' : '') + (index + 1)).join('\n');
  };
  count();
  area.addEventListener('input', count);
  area.addEventListener('scroll', () => { numbers.scrollTop = area.scrollTop; });
  area.form.addEventListener('keydown', event => {
    const action = (event.ctrlKey || event.metaKey) && { s: 'dry_run', Enter: 'publish' }[event.key];
    if (!action) return;
    event.preventDefault();
    area.form.querySelector(`[value=${action}]`)?.click();
  });
  // A draft that the user has not opened must not be overwritten unasked.
  if (area.form.querySelector('[value=save_draft]') && !area.form.elements.unopened_draft) saveDrafts(area);
  if (errorLine) {
    const end = area.value.split('\n', errorLine).join('\n').length;
    area.setSelectionRange(end, end);
    area.focus();
  }
}
