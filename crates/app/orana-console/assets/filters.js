// A form with the class `filters` applies while the user types. It renews the parts marked `data-live`.

import { renew } from './events.js';
import { parse, requestOf } from './load.js';

const DELAY = 200;
let timer, latest = 0;

async function apply(form) {
  const turn = ++latest;
  const { url } = requestOf(form);
  const response = await fetch(url);
  const page = await parse(response);
  if (turn !== latest) return;
  if (!response.ok || response.redirected) return location.assign(url);
  history.replaceState(null, '', url);
  renew(page, true);
}

document.addEventListener('input', ({ target }) => {
  if (!target.form?.matches('.filters')) return;
  clearTimeout(timer);
  timer = setTimeout(() => apply(target.form).catch(() => target.form.submit()), DELAY);
});
