// Due dates that skip weekends, printed with their amounts.
function addWorkingDays(start, days) {
  const date = new Date(start);
  while (days > 0) {
    date.setDate(date.getDate() + 1);
    if (date.getDay() % 6 !== 0) days--;
  }
  return date;
}

function run(shard, scale) {
  let length = 0;
  for (let i = 0; i < 30_000 * scale; i++) {
    const due = addWorkingDays(new Date(2020, shard, 1 + (i % 1500)), 10);
    length += `${due.toLocaleDateString()} ${due.toDateString()} ${i.toFixed(2)}`.length;
  }
  return length;
}
