// Clusters of randomly joined sites, with a constructor function and its prototype.
function Site() {
  this.parent = this;
  this.size = 1;
}

Site.prototype.root = function () {
  let site = this;
  while (site.parent !== site) site = site.parent = site.parent.parent;
  return site;
};

Site.prototype.join = function (other) {
  const [a, b] = [this.root(), other.root()];
  if (a === b) return;
  const [small, large] = a.size < b.size ? [a, b] : [b, a];
  small.parent = large;
  large.size += small.size;
};

function run(shard, scale) {
  let [state, total] = [shard + 1, 0];
  for (let round = 0; round < 2500 * scale; round++) {
    const sites = [];
    for (let i = 0; i < 2048; i++) sites.push(new Site());
    for (let i = 0; i < 2048; i++) {
      state = (Math.imul(state, 1664525) + 1013904223) | 0;
      sites[state >>> 21].join(sites[(state >>> 10) & 2047]);
    }
    total += sites[0].root().size;
  }
  return total;
}
