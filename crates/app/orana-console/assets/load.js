// Loads a page, so that a script can show a part of it.

/** Shows times in the zone of the browser. The exact time is the tooltip. */
export function showLocalTimes(root) {
  const language = document.documentElement.lang === 'en' ? 'en-GB' : document.documentElement.lang;
  const today = new Date().toDateString();
  for (const element of root.querySelectorAll('time[datetime]')) {
    const time = new Date(element.dateTime);
    const day = time.toDateString() === today ? {} : { month: 'short', day: 'numeric' };
    const seconds = element.hasAttribute('data-seconds') ? { second: '2-digit' } : {};
    element.title = time.toLocaleString(language, { dateStyle: 'medium', timeStyle: 'long' });
    element.textContent = time.toLocaleString(language, { hour: '2-digit', minute: '2-digit', hourCycle: 'h23', ...seconds, ...day });
  }
  for (const heading of root.querySelectorAll('[data-days]')) {
    const days = new Intl.DateTimeFormat(language, { weekday: 'long', month: 'short', day: 'numeric' });
    heading.textContent = days.formatRange(...heading.dataset.days.split(' ').map(Number));
  }
  for (const zone of root.querySelectorAll('[data-zone]')) zone.textContent = Intl.DateTimeFormat().resolvedOptions().timeZone;
}

export async function parse(response) {
  const page = new DOMParser().parseFromString(await response.text(), 'text/html');
  showLocalTimes(page);
  return page;
}

/** The URL and the options of `fetch` that send a form as its button would. */
export function requestOf(form, button) {
  const url = new URL(button?.getAttribute('formaction') ?? form.getAttribute('action') ?? location.href, location.href);
  const fields = new FormData(form, button);
  if ((button?.getAttribute('formmethod') ?? form.getAttribute('method')) !== 'post') {
    url.search = new URLSearchParams([...fields].filter(([, value]) => value !== ''));
    return { url };
  }
  const hasFile = [...fields.values()].some(value => value instanceof File);
  return { url, options: { method: 'POST', body: hasFile ? fields : new URLSearchParams(fields) } };
}
