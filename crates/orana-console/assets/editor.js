// Adds line numbers, the mark of an error, and the keys for "try" and "publish" to the text area.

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
  if (errorLine) {
    const end = area.value.split('\n', errorLine).join('\n').length;
    area.setSelectionRange(end, end);
    area.focus();
  }
}
