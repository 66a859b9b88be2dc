// Draws a pointer line through a chart, and shows the values of that time above it.

const remarks = new WeakMap();

document.addEventListener('pointermove', event => {
  const drawing = event.target.closest?.('.chart > svg');
  if (!drawing) return;
  const box = drawing.getBoundingClientRect();
  const distance = ([x]) => Math.abs(x - (event.clientX - box.left) / box.width * 1000);
  const lines = [...drawing.querySelectorAll('[data-readings]')].map(line => JSON.parse(line.dataset.readings));
  const nearest = lines.flat().sort((one, other) => distance(one) - distance(other))[0];
  if (!nearest) return;
  const [x, time] = nearest;
  const values = lines.map(points => points.find(([, at]) => at === time)?.[2] ?? '–');
  const pointer = drawing.querySelector('.pointer');
  for (const end of ['x1', 'x2']) pointer.setAttribute(end, `${x / 10}%`);
  pointer.setAttribute('visibility', 'visible');
  const reading = drawing.parentElement.querySelector('[data-reading]');
  if (!remarks.has(reading)) remarks.set(reading, [...reading.childNodes]);
  reading.textContent = `${new Date(time).toLocaleTimeString([], { timeStyle: 'short', hourCycle: 'h23' })}: ${values.join(' · ')}`;
  drawing.onpointerleave = () => {
    pointer.setAttribute('visibility', 'hidden');
    reading.replaceChildren(...remarks.get(reading));
  };
});
