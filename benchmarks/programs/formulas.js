// An interpreter of formulas, whose nodes have several classes.
class Constant {
  constructor(value) { this.value = value; }
  at() { return this.value; }
}

class Variable {
  at(x) { return x; }
}

class Operation {
  constructor(left, right) { this.left = left; this.right = right; }
}

class Sum extends Operation {
  at(x) { return this.left.at(x) + this.right.at(x); }
}

class Product extends Operation {
  at(x) { return (this.left.at(x) * this.right.at(x)) % 1009; }
}

function formula(depth, seed) {
  if (depth === 0) return seed % 3 === 0 ? new Constant(seed % 17) : new Variable();
  return new (seed % 2 === 0 ? Sum : Product)(formula(depth - 1, seed + 1), formula(depth - 1, 3 * seed + depth));
}

function run(shard, scale) {
  const tree = formula(7, shard);
  let total = 0;
  for (let x = 0; x < 200_000 * scale; x++) total += tree.at(x % 100);
  return total;
}
