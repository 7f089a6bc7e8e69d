// Edit distances between DNA sequences, with typed arrays.
const sequence = (seed, length) => Array.from({ length }, (_, i) => 'ACGT'[((i + seed) ** 2 % 97) % 4]).join('');

function distance(a, b) {
  const row = Int32Array.from({ length: b.length + 1 }, (_, i) => i);
  for (let i = 1; i <= a.length; i++) {
    let diagonal = row[0];
    row[0] = i;
    for (let j = 1; j <= b.length; j++) {
      const above = row[j];
      row[j] = Math.min(above + 1, row[j - 1] + 1, diagonal + (a[i - 1] === b[j - 1] ? 0 : 1));
      diagonal = above;
    }
  }
  return row[b.length];
}

function run(shard, scale) {
  let total = 0;
  for (let pair = 0; pair < 160 * scale; pair++) total += distance(sequence(shard, 500), sequence(pair, 500));
  return total;
}
