// Keeps a page up to date: after a write to what it shows, it loads the page again and replaces the parts marked
// `data-live`.
// Rows never move under the pointer. If a table has other rows, a button offers them.

import { countSelection } from './controls.js';
import { parse } from './load.js';
import { PREFIX } from './prefix.js';

const MIN_INTERVAL = 1000;
// Statistics change without an event.
const MAX_INTERVAL = 20000;
// After a load, the page waits this many times as long as the load took, so a tab cannot keep a slow server busy.
const REST_FACTOR = 10;
const MAX_REST = 60000;

const rowsOf = part => [...part.querySelectorAll('tr[data-row]')];
const kindOf = page => page.querySelector('[data-kind]')?.dataset.kind;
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
export function renew(page, movesRows) {
  let isDeferred = false;
  for (const shown of document.querySelectorAll('[data-live]')) {
    const fresh = page.querySelector(`[data-live="${CSS.escape(shown.dataset.live)}"]`);
    const isInUse = shown.querySelector('.menu[open], input:not([type=checkbox]):focus, textarea:focus');
    if (!fresh || (isInUse && !movesRows)) continue;
    shown.toggleAttribute('data-poll', fresh.hasAttribute('data-poll'));
    if (movesRows || !shown.matches(':hover') || keysOf(shown) === keysOf(fresh)) {
      replace(shown, fresh);
      continue;
    }
    isDeferred = true;
    for (const row of rowsOf(shown)) {
      const match = fresh.querySelector(`[data-row="${CSS.escape(row.dataset.row)}"]`);
      if (match?.cells.length === row.cells.length) replace(row, match);
    }
  }
  countSelection();
  return isDeferred;
}

export function followChanges() {
  const button = document.getElementById('changed');
  const offline = document.getElementById('offline');
  let revision = Number(document.body.dataset.revision);
  let stream, latest, isStale = false, loadedAt = new Date(), rest = 0;

  async function load() {
    isStale = false;
    try {
      const url = location.href;
      const startedAt = performance.now();
      const response = await fetch(url);
      rest = Math.min(REST_FACTOR * (performance.now() - startedAt), MAX_REST);
      if (!response.ok || response.redirected) throw new Error(response.statusText);
      const page = await parse(response);
      // A filter may have changed the URL in the meantime.
      if (url !== location.href) return;
      // A page that has become another kind of page, such as the first run, is loaded anew.
      if (kindOf(page) !== kindOf(document)) return location.reload();
      latest = page;
      revision = Number(page.body.dataset.revision);
      button.hidden = !renew(latest, false);
      offline.hidden = true;
      loadedAt = new Date();
    } catch {
      offline.hidden = false;
      offline.querySelector('span').textContent = loadedAt.toLocaleTimeString();
      await new Promise(resume => setTimeout(resume, 4 * MIN_INTERVAL));
      isStale = true;
    }
  }

  // Browsers have six connections for each server, so a hidden tab gives up its stream.
  function connect() {
    stream?.close();
    if (document.hidden) return;
    stream = new EventSource(`${PREFIX}/v1/events?topics=${encodeURIComponent(document.body.dataset.topic)}`);
    let isFirst = true;
    stream.onerror = () => { isStale = true; };
    stream.onmessage = ({ data }) => {
      // The first event names the last change, which the page may already show. A provisional change repeats it.
      isStale ||= !isFirst || JSON.parse(data).revision > revision;
      isFirst = false;
    };
  }

  async function check() {
    const isDue = isStale || document.querySelector('[data-poll]') || new Date() - loadedAt > MAX_INTERVAL;
    if (isDue && !document.hidden && document.querySelector('main > :not([data-live=read-only])[data-live], main > * [data-live]')) await load();
    if (stream?.readyState === EventSource.CLOSED && offline.hidden) connect();
    setTimeout(check, Math.max(MIN_INTERVAL, rest));
    rest = 0;
  }

  button.addEventListener('click', () => {
    button.hidden = !renew(latest, true);
    document.getElementById('content').focus({ preventScroll: true });
  });
  document.addEventListener('visibilitychange', connect);
  addEventListener('pagehide', () => stream?.close());
  connect();
  setTimeout(check, MIN_INTERVAL);
}
