// Keeps a page up to date: after an event it loads the page again and replaces the parts marked `data-live`.
// Rows never move under the pointer. If a table has other rows, a button offers them.

import { PREFIX } from './prefix.js';

const MIN_INTERVAL = 1000;
// Statistics change without an event.
const MAX_INTERVAL = 20000;

const rowsOf = part => [...part.querySelectorAll('tr[data-row]')];
const keysOf = part => rowsOf(part).map(row => row.dataset.row).join();

/** Replaces the content of an element, and keeps the focus and the selected rows. */
function replace(shown, fresh) {
  if (shown.innerHTML === fresh.innerHTML) return;
  const controls = () => [...shown.querySelectorAll('a, button, input, summary, [tabindex]')];
  const focused = controls().indexOf(document.activeElement);
  const checked = [...shown.querySelectorAll('input:checked')].map(box => box.value);
  shown.replaceChildren(...fresh.cloneNode(true).childNodes);
  for (const box of shown.querySelectorAll('[type=checkbox]')) box.checked = checked.includes(box.value);
  controls()[focused]?.focus({ preventScroll: true });
}

/** Returns whether rows were held back. */
function update(page, movesRows) {
  let isHeldBack = false;
  for (const shown of document.querySelectorAll('[data-live]')) {
    const fresh = page.querySelector(`[data-live="${CSS.escape(shown.dataset.live)}"]`);
    if (!fresh || shown.querySelector('details[open]')) continue;
    shown.toggleAttribute('data-poll', fresh.hasAttribute('data-poll'));
    if (movesRows || !shown.matches('.table') || !keysOf(shown) || shown.closest('details:not([open])')
        || keysOf(shown) === keysOf(fresh)) {
      replace(shown, fresh);
      continue;
    }
    isHeldBack = true;
    for (const row of rowsOf(shown)) {
      const match = fresh.querySelector(`[data-row="${row.dataset.row}"]`);
      if (match?.cells.length === row.cells.length) replace(row, match);
    }
  }
  return isHeldBack;
}

export function followChanges(prepare) {
  const button = document.getElementById('changed');
  const offline = document.getElementById('offline');
  let revision = document.body.dataset.revision;
  let stream, latest, isStale = false, loadedAt = new Date();

  async function load() {
    isStale = false;
    try {
      const response = await fetch(location.href);
      if (!response.ok || response.redirected) throw new Error(response.statusText);
      latest = new DOMParser().parseFromString(await response.text(), 'text/html');
      prepare(latest);
      button.hidden = !update(latest, false);
      offline.hidden = true;
      loadedAt = new Date();
    } catch {
      offline.hidden = false;
      offline.lastElementChild.textContent = loadedAt.toLocaleTimeString();
      await new Promise(resume => setTimeout(resume, 4 * MIN_INTERVAL));
      isStale = true;
    }
  }

  // Browsers have six connections for each server, so a hidden tab gives up its stream.
  function connect() {
    stream?.close();
    if (document.hidden) return;
    stream = new EventSource(`${PREFIX}/v1/events?topics=revision`);
    stream.onerror = () => { isStale = true; };
    stream.onmessage = ({ lastEventId }) => {
      isStale ||= lastEventId !== revision;
      revision = lastEventId;
    };
  }

  async function check() {
    const isDue = isStale || document.querySelector('[data-poll]') || new Date() - loadedAt > MAX_INTERVAL;
    if (isDue && !document.hidden) await load();
    if (stream?.readyState === EventSource.CLOSED && offline.hidden) connect();
    setTimeout(check, MIN_INTERVAL);
  }

  button.addEventListener('click', () => {
    button.hidden = !update(latest, true);
    document.getElementById('content').focus({ preventScroll: true });
  });
  document.addEventListener('visibilitychange', connect);
  addEventListener('pagehide', () => stream?.close());
  connect();
  setTimeout(check, MIN_INTERVAL);
}
