// The editor of configurations: a transparent text area over colored lines. The server checks the syntax and
// keeps the draft.

import { parse, requestOf } from './load.js';
import { color } from './syntax.js';

const CHECK_DELAY = 600;
const INDENT = '  ';
/** Above this number of characters, colors would slow down typing. */
const MAX_COLORED = 256 * 1024;

const sheet = document.querySelector('.sheet');
const lines = sheet?.querySelector('pre');
const form = document.getElementById('editor');
const area = form?.querySelector('textarea');
const firstLines = new Set(area?.value.split('\n'));
let shown = [], timer, latest = 0, isSaved = true, leavesWithTab = false;

function lineOf(text) {
  const line = document.createElement('span');
  line.className = !area || firstLines.has(text) ? 'line' : 'line changed';
  line.append(...color(text, sheet.dataset.syntax));
  return line;
}

/** Replaces only the lines between the equal ones at the start and at the end. */
function draw(texts) {
  const common = Math.min(texts.length, shown.length);
  let start = 0, end = 0;
  while (start < common && texts[start] === shown[start]) start++;
  while (end < common - start && texts.at(-1 - end) === shown.at(-1 - end)) end++;
  const old = [...lines.children];
  const fresh = document.createDocumentFragment();
  for (const text of texts.slice(start, texts.length - end)) fresh.append(lineOf(text));
  for (const line of old.slice(start, old.length - end)) line.remove();
  lines.insertBefore(fresh, old[old.length - end] ?? null);
  shown = texts;
}

function drawArea() {
  if (!sheet) return;
  const isColored = area.value.length <= MAX_COLORED;
  sheet.classList.toggle('colored', isColored);
  draw(isColored ? area.value.split('\n') : []);
  // The browser has scrolled the area to the caret before the lines have made room for it.
  if (isColored) area.scrollTo(0, 0);
}

function markError() {
  lines?.querySelector('.invalid')?.classList.remove('invalid');
  const status = document.querySelector('#syntax [data-line]');
  const number = Math.min(Number(status?.dataset.line), lines?.children.length);
  const line = lines?.children[number - 1];
  line?.classList.add('invalid');
  if (line) line.dataset.error = status.textContent;
}

async function check() {
  const turn = ++latest;
  const { url, options } = requestOf(form);
  const response = await fetch(new URL('check', url), options);
  const answer = await parse(response);
  if (turn !== latest || !answer.getElementById('draft')) return;
  isSaved = answer.getElementById('draft').hasAttribute('data-saved');
  for (const id of ['draft', 'syntax']) document.getElementById(id).replaceChildren(...answer.getElementById(id).childNodes);
  markError();
}

/** Unlike a new value, this command can be undone with Ctrl+Z. */
function insert(text) {
  document.execCommand(text === '' ? 'delete' : 'insertText', false, text);
}

const startOfLine = () => area.value.slice(0, area.selectionStart).lastIndexOf('\n') + 1;

function indent(isOutwards) {
  if (!isOutwards && area.selectionStart === area.selectionEnd) return insert(INDENT);
  const start = startOfLine();
  const isCaret = area.selectionStart === area.selectionEnd;
  const lineEnd = area.value.indexOf('\n', isCaret ? area.selectionEnd : area.selectionEnd - 1);
  const block = area.value.slice(start, lineEnd < 0 ? undefined : lineEnd);
  const moved = isOutwards ? block.replace(/^( {1,2}|\t)/gm, '') : block.replace(/^(?=.)/gm, INDENT);
  if (moved === block) return;
  const caret = Math.max(start, area.selectionStart + moved.length - block.length);
  area.setSelectionRange(start, start + block.length);
  insert(moved);
  area.setSelectionRange(isCaret ? caret : start, isCaret ? caret : start + moved.length);
}

function breakLine() {
  const before = area.value.slice(startOfLine(), area.selectionStart);
  insert(`\n${before.match(/^[ \t]*/)[0]}${/[:{[]$/.test(before.trimEnd()) ? INDENT : ''}`);
}

function onKey(event) {
  // Enter also ends the input of Chinese characters.
  if (event.isComposing || event.key === 'Shift') return;
  const isLeaving = leavesWithTab;
  leavesWithTab = event.key === 'Escape';
  if (event.key === 'Enter' && (event.ctrlKey || event.metaKey)) document.getElementById('review').click();
  else if (event.key === 'Enter') breakLine();
  else if (event.key === 'Tab' && !isLeaving) indent(event.shiftKey);
  else return;
  event.preventDefault();
}

function onInput({ target }) {
  if (target.name === 'type' && sheet) {
    sheet.dataset.syntax = target.value;
    draw([]);
  } else if (target !== area && target.name !== 'type') {
    return;
  }
  // An answer that is still on its way concerns an older text.
  latest++;
  isSaved = false;
  leavesWithTab = false;
  drawArea();
  clearTimeout(timer);
  timer = setTimeout(() => check().catch(() => {}), CHECK_DELAY);
}

if (area) {
  drawArea();
  area.addEventListener('keydown', onKey);
  // Tab indents only after the user has begun to work in the text. It must not trap those who pass through.
  area.addEventListener('focus', () => { leavesWithTab = true; });
  area.addEventListener('click', () => { leavesWithTab = false; });
  form.addEventListener('input', onInput);
  // A late save would bring back a draft that is published or discarded.
  document.addEventListener('submit', () => {
    clearTimeout(timer);
    isSaved = true;
  });
  addEventListener('beforeunload', event => {
    if (!isSaved) event.preventDefault();
  });
} else if (sheet) {
  const texts = [...lines.children].map(line => line.textContent);
  lines.replaceChildren();
  draw(texts);
}
markError();
