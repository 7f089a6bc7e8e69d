// Waiting times at a counter, with a random generator in a closure.
function xorshift(state) {
  return () => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return ((state >>> 0) + 1) / 2 ** 32;
  };
}

const exponential = (random, mean) => -mean * Math.log(random());

function run(shard, scale) {
  const random = xorshift(12345 + shard);
  let [wait, longest] = [0, 0];
  for (let customer = 0; customer < 7e6 * scale; customer++) {
    wait = Math.max(0, wait + exponential(random, 0.9) - exponential(random, 1));
    longest = Math.max(longest, wait);
  }
  return Math.round(longest);
}
