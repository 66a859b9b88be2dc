// Starts the scripts of a page. Every page also works without them.

import { followChanges } from './events.js';
import './chart.js';
import './editor.js';
import './keys.js';

/** Shows times in the zone of the browser. The UTC time stays as the tooltip. */
function showLocalTimes(root) {
  const today = new Date().toDateString();
  for (const element of root.querySelectorAll('time')) {
    const time = new Date(element.dateTime);
    const day = time.toDateString() === today ? {} : { month: 'short', day: 'numeric' };
    const exact = element.closest('.times') ? {} : { second: '2-digit', timeZoneName: 'short' };
    element.title = element.dateTime;
    element.textContent = time.toLocaleString(document.documentElement.lang,
      { hour: '2-digit', minute: '2-digit', hourCycle: 'h23', ...day, ...exact });
  }
}

document.addEventListener('click', ({ target }) => {
  if (!target.matches('[data-copy]')) return;
  // Browsers offer the clipboard only over TLS and on loopback. Elsewhere the text is selected.
  getSelection().selectAllChildren(target.previousElementSibling);
  navigator.clipboard?.writeText(target.previousElementSibling.textContent);
});
addEventListener('beforeunload', () => document.body.classList.add('loading'));
addEventListener('pageshow', () => document.body.classList.remove('loading'));

showLocalTimes(document);
if (document.body.dataset.revision) followChanges(showLocalTimes);
