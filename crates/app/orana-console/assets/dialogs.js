// Shows a review over the present page. A link or a button with `data-dialog` opens one.
// In a review, a change of a field with `data-preview` sends the form with `do=preview`, which renews the parts
// marked `data-effect`.

import { parse, requestOf } from './load.js';

const PREVIEW_DELAY = 250;
let modal, latest = 0, previewTimer;

function show(review) {
  if (!modal?.open) {
    modal?.remove();
    modal = document.body.appendChild(document.createElement('dialog'));
    modal.addEventListener('close', ({ target }) => target.remove());
    modal.setAttribute('aria-labelledby', 'review-title');
    modal.toggleAttribute('data-review');
  }
  modal.className = review.className;
  modal.replaceChildren(...review.childNodes);
  if (!modal.open) modal.showModal();
  const wrong = modal.querySelector('[data-field]')?.dataset.field;
  const field = wrong && modal.querySelector(`[name="${CSS.escape(wrong)}"]`);
  field?.setAttribute('aria-invalid', 'true');
  (field || modal.querySelector('[autofocus], .body input:not([type=hidden], [type=radio], [type=checkbox])'))?.focus({ preventScroll: !field });
}

/** An answer that is no review replaces the page. */
async function open({ url, options }, control) {
  const turn = ++latest;
  control?.setAttribute('aria-busy', 'true');
  try {
    const response = await fetch(url, options);
    const page = await parse(response);
    if (turn !== latest) return;
    const review = page.querySelector('[data-review]');
    if (review) return show(review);
    if (response.redirected || !options) return location.assign(response.url);
    modal?.close();
    document.querySelector('main').replaceWith(page.querySelector('main'));
  } catch {
    document.getElementById('offline').hidden = false;
  } finally {
    control?.removeAttribute('aria-busy');
  }
}

async function preview(form) {
  const turn = ++latest;
  const { url, options } = requestOf(form);
  options.body.set('do', 'preview');
  const page = await parse(await fetch(url, options));
  if (turn !== latest) return;
  for (const shown of form.querySelectorAll('[data-effect]')) {
    const fresh = page.querySelector(`[data-effect="${CSS.escape(shown.dataset.effect)}"]`);
    if (fresh) shown.replaceWith(fresh);
  }
}

document.addEventListener('click', event => {
  const link = event.target.closest('a');
  if (!link || event.ctrlKey || event.metaKey || event.shiftKey) return;
  if (link.matches('[data-close]') && modal?.contains(link)) modal.close();
  else if (link.matches('[data-dialog]')) open({ url: link.href }, link);
  else return;
  event.preventDefault();
});

document.addEventListener('submit', event => {
  const { target: form, submitter } = event;
  // The browser saves the answer and keeps the page.
  if (form.matches('[data-download]')) return void setTimeout(() => modal?.close());
  const staysInDialog = modal?.contains(form) && !submitter?.matches('[data-leave]');
  if (!staysInDialog && !submitter?.matches('[data-dialog]')) return;
  event.preventDefault();
  clearTimeout(previewTimer);
  // A second click must not make the change twice.
  if (!submitter?.hasAttribute('aria-busy')) open(requestOf(form, submitter), submitter);
});

document.addEventListener('input', ({ target }) => {
  if (!target.closest('[data-review] [data-preview]')) return;
  clearTimeout(previewTimer);
  previewTimer = setTimeout(() => preview(target.form).catch(() => {}), PREVIEW_DELAY);
});
