// Dijkstra's shortest paths on a grid, with a binary heap.
class Heap {
  #entries = [];

  get size() { return this.#entries.length; }

  push(entry) {
    const entries = this.#entries;
    let at = entries.length;
    for (; at > 0 && entries[(at - 1) >> 1].cost > entry.cost; at = (at - 1) >> 1) entries[at] = entries[(at - 1) >> 1];
    entries[at] = entry;
  }

  pop() {
    const entries = this.#entries;
    const [first, last] = [entries[0], entries.pop()];
    let at = 0;
    for (let child = 1; child < entries.length; at = child, child = 2 * at + 1) {
      if (child + 1 < entries.length && entries[child + 1].cost < entries[child].cost) child++;
      if (entries[child].cost >= last.cost) break;
      entries[at] = entries[child];
    }
    if (entries.length > 0) entries[at] = last;
    return first;
  }
}

function run(shard, scale) {
  const side = Math.ceil(1100 * Math.sqrt(scale));
  const costs = new Int32Array(side * side).fill(2 ** 29);
  const heap = new Heap();
  heap.push({ cell: 0, cost: 0 });
  while (heap.size > 0) {
    const { cell, cost } = heap.pop();
    for (const next of [cell - 1, cell + 1, cell - side, cell + side]) {
      const total = cost + 1 + (((next % 1009) * 37 + shard) % 13);
      if (next < 0 || next >= costs.length || total >= costs[next]) continue;
      costs[next] = total;
      heap.push({ cell: next, cost: total });
    }
  }
  return costs[costs.length >> 1];
}
