// Permutations without a fixed point, through a pipeline of generators.
function* permutations(items, length = items.length) {
  if (length <= 1) yield items;
  for (let i = 0; length > 1 && i < length; i++) {
    yield* permutations(items, length - 1);
    const other = length % 2 === 0 ? i : 0;
    [items[other], items[length - 1]] = [items[length - 1], items[other]];
  }
}

function* filter(values, test) {
  for (const value of values) if (test(value)) yield value;
}

function run(shard, scale) {
  let total = 0;
  for (let round = 0; round < 16 * scale; round++) {
    const items = Array.from({ length: 8 }, (_, i) => (i + shard + round) % 8);
    for (const order of filter(permutations(items), (it) => it.every((item, i) => item !== i))) total += order[0];
  }
  return total;
}
