// Suggests pages while the user types into the search field.

import { parse } from './load.js';
import { PREFIX } from './prefix.js';

const DELAY = 120;
const field = document.getElementById('search');
const popup = document.querySelector('.search .popup');
let timer, latest = 0;

function setOpen(isOpen) {
  popup.hidden = !isOpen;
  field.ariaExpanded = String(isOpen);
  if (!isOpen) field.removeAttribute('aria-activedescendant');
}

async function suggest(turn) {
  const response = await fetch(`${PREFIX}/search/suggestions?${new URLSearchParams(new FormData(field.form))}`);
  const suggestions = await parse(response);
  if (turn !== latest || !response.ok || response.redirected) return;
  popup.replaceChildren(...suggestions.body.childNodes);
  setOpen(true);
}

function onKey(event) {
  const options = popup.hidden ? [] : [...popup.querySelectorAll('[role=option]')];
  const selected = options.findIndex(option => option.ariaSelected === 'true');
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if (event.key === 'Tab' || event.key === 'Escape') setOpen(false);
  if (event.key === 'Enter' && selected >= 0 && !event.isComposing) {
    event.preventDefault();
    options[selected].click();
  } else if (step && options.length) {
    event.preventDefault();
    const next = options.at(selected < 0 && step < 0 ? -1 : (selected + step) % options.length);
    for (const option of options) option.ariaSelected = String(option === next);
    field.setAttribute('aria-activedescendant', next.id);
  }
}

field?.addEventListener('keydown', onKey);
field?.addEventListener('input', () => {
  const turn = ++latest;
  clearTimeout(timer);
  if (field.value.trim() === '') setOpen(false);
  else timer = setTimeout(() => suggest(turn).catch(() => setOpen(false)), DELAY);
});
document.addEventListener('click', ({ target }) => {
  if (field && !target.closest('.search')) setOpen(false);
});
