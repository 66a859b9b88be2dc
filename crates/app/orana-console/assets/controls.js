// Small behaviors: menus, copying, the theme, the selection of rows, and variants of a text.

const all = (selector, root = document) => [...root.querySelectorAll(selector)];
const COPIED_TIME = 2000;

function copy(button) {
  const source = button.closest('.code, .card').querySelector('pre, table');
  // Browsers offer the clipboard only over TLS and on loopback. Elsewhere the text is selected.
  if (!navigator.clipboard) return getSelection().selectAllChildren(source);
  navigator.clipboard.writeText(button.dataset.copy || source.innerText).then(() => {
    const toast = document.getElementById('copied');
    toast.hidden = false;
    setTimeout(() => { toast.hidden = true; }, COPIED_TIME);
  });
}

/** Radio buttons with `data-variants` show the elements whose `data-variant` has their value. */
function showVariant(radio) {
  for (const variant of all('[data-variant]', radio.closest('[data-variants]'))) {
    variant.hidden = variant.dataset.variant !== radio.value;
  }
}

export function countSelection() {
  for (const count of all('[data-picked]')) count.textContent = all('main tbody .pick :checked').length;
}

document.addEventListener('click', ({ target }) => {
  const control = target.closest('a, button');
  for (const menu of all('.menu[open]')) menu.open = !control && menu.contains(target);
  if (control?.matches('[data-copy]')) copy(control);
  if (control?.matches('[data-theme-switch]')) {
    const chosen = document.documentElement.dataset.theme;
    const isDark = chosen ? chosen === 'dark' : matchMedia('(prefers-color-scheme: dark)').matches;
    control.value = isDark ? 'theme=light' : 'theme=dark';
  }
});

document.addEventListener('keydown', ({ key }) => {
  if (key === 'Escape') for (const menu of all('.menu[open]')) menu.open = false;
});

document.addEventListener('change', ({ target }) => {
  if (target.matches('thead .pick input')) {
    for (const box of all('tbody .pick input', target.closest('table'))) box.checked = target.checked;
  }
  if (target.matches('[data-variants] [type=radio]')) showVariant(target);
  countSelection();
});

all('[data-variants] [type=radio]:checked').forEach(showVariant);
countSelection();
