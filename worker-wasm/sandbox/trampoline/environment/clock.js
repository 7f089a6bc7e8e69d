// The clocks of jobs whose results must not depend on the time. They begin anew with each shard, and go on by a millisecond
// whenever they are read, so that who waits for one comes to an end.

const BEGIN = 1e12;
export let reads = 0; // per shard

export function setReads(count) {
  reads = count;
}

const readClock = () => (reads += 1);

// Before any job code runs, which may do with them what it likes. Returns the clock for `Date`.
export function hideTime() {
  performance.now = readClock;
  return () => BEGIN + readClock();
}
