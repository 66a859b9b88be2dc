// Draws one pointer line through all charts, and shows the values of that time above them.

document.addEventListener('pointermove', event => {
  const box = event.target.closest?.('.charts svg')?.getBoundingClientRect();
  if (!box) return;
  const charts = event.target.closest('.charts');
  const points = JSON.parse(charts.dataset.points);
  const distances = points.map(([x]) => Math.abs(x - (event.clientX - box.left) / box.width * 1000));
  const index = distances.indexOf(Math.min(...distances));
  const [x, time] = points[index];
  const clock = new Date(time).toLocaleTimeString([], { timeStyle: 'short', hourCycle: 'h23' });
  for (const line of charts.querySelectorAll('.pointer')) line.setAttribute('d', `M${x} 0V100`);
  for (const value of charts.querySelectorAll('[data-values]')) {
    value.textContent = `${value.dataset.values.split('|')[index]} · ${clock}`;
  }
});
