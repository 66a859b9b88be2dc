// Shows the numbers of problems in the navigation. They are loaded apart, so that no page waits for them.

import { parse } from './load.js';
import { PREFIX } from './prefix.js';

const INTERVAL = 20000;

async function loadCounts() {
  if (document.hidden) return;
  const response = await fetch(`${PREFIX}/counts?namespace=${encodeURIComponent(document.body.dataset.namespace)}`);
  if (!response.ok || response.redirected) return;
  const counts = await parse(response);
  for (const shown of document.querySelectorAll('[data-count]')) {
    const fresh = counts.querySelector(`[data-count="${CSS.escape(shown.dataset.count)}"]`);
    shown.replaceChildren(...fresh?.childNodes ?? []);
  }
}

if (document.querySelector('[data-count]')) {
  // The page itself says when the server does not answer.
  const load = () => loadCounts().catch(() => {});
  load();
  setInterval(load, INTERVAL);
}
