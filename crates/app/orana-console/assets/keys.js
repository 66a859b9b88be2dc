// Keyboard shortcuts. They never act while the user types, and they can be disabled (WCAG 2.1.4).

import { PREFIX } from './prefix.js';

const SECTIONS = { o: '/', s: '/services', a: '/applications', r: '/rules', c: '/configs', m: '/monitor' };
const toggle = document.getElementById('use-keys');
let previousKey;

toggle.checked = localStorage.getItem('orana-keys') !== 'off';
toggle.addEventListener('change', () => localStorage.setItem('orana-keys', toggle.checked ? 'on' : 'off'));

function move(elements, current, step) {
  const next = elements[Math.max(elements.indexOf(current) + step, 0)];
  (next?.querySelector('a') ?? next)?.focus();
}

/** Returns whether the key is a shortcut. */
function act(key, focused) {
  const row = focused.closest('tbody tr');
  const all = selector => [...document.querySelectorAll(selector)];
  if (previousKey === 'g' && SECTIONS[key]) document.querySelector(`.sidebar > a[href^="${PREFIX}${SECTIONS[key]}"]`)?.click();
  else if (key === '/') document.getElementById('search')?.focus();
  else if (key === '?') document.getElementById('keys').togglePopover();
  else if (key === 'j' || key === 'k') move(all('tbody tr:has(a)'), row, key === 'j' ? 1 : -1);
  else if (key === 'x') row?.querySelector('[type=checkbox]')?.click();
  else return false;
  return true;
}

document.addEventListener('keydown', event => {
  const isTyping = event.target.matches('input:not([type=checkbox]), textarea, select');
  if (isTyping || document.querySelector('dialog:modal') || !toggle.checked || event.ctrlKey || event.metaKey || event.altKey) return;
  if (act(event.key, event.target)) event.preventDefault();
  previousKey = event.key;
});
