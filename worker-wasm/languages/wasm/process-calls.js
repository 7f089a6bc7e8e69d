// @ts-check
// System calls for arguments, environment, clocks, random numbers and exiting.

/** @typedef {Record<string, (process: WasiProcess, ...parameters: any[]) => void>} SystemCalls */

const REALTIME_CLOCK = 0;
const CLOCK_EVENT = 0;
const SUBSCRIPTION_BYTES = 48;
const EVENT_BYTES = 32;

/** @type {(process: WasiProcess, strings: string[], countAt: number, sizeAt: number) => void} */
function putStringSizes(process, strings, countAt, sizeAt) {
  process.put32(countAt, strings.length);
  process.put32(sizeAt, utf8Encoder.encode(strings.join('\0')).length + Math.min(strings.length, 1));
}

/** @type {(process: WasiProcess, strings: string[], pointers: number, at: number) => void} */
function putStrings(process, strings, pointers, at) {
  strings.forEach((string, i) => {
    const bytes = utf8Encoder.encode(`${string}\0`);
    process.put32(pointers + 4 * i, at);
    process.bytes.set(bytes, at);
    at += bytes.length;
  });
}

/**
 * Returns the `performance.now()` at which a clock subscription expires.
 * @type {(view: DataView, subscription: number) => number}
 */
function deadlineOf(view, subscription) {
  const timeout = Number(view.getBigUint64(subscription + 24, true)) / 1e6;
  const isAbsolute = (view.getUint16(subscription + 40, true) & 1) === 1;
  if (!isAbsolute) return performance.now() + timeout;
  return view.getUint32(subscription + 16, true) === REALTIME_CLOCK ? timeout - Date.now() + performance.now() : timeout;
}

/** @type {SystemCalls[string]} */
function socketCall(process, fd) {
  process.descriptor(fd);
  throw Errno.NOTSOCK;
}

/** @type {SystemCalls} */
const PROCESS_CALLS = {
  args_sizes_get: (process, countAt, sizeAt) => putStringSizes(process, process.invocation.args(), countAt, sizeAt),
  args_get: (process, pointers, at) => putStrings(process, process.invocation.args(), pointers, at),
  environ_sizes_get(process, countAt, sizeAt) {
    process.hasReadVariables = true;
    return putStringSizes(process, process.invocation.env(), countAt, sizeAt);
  },
  environ_get: (process, pointers, at) => putStrings(process, process.invocation.env(), pointers, at),

  clock_res_get: (process, _clock, at) => process.put64(at, 1_000_000),
  clock_time_get(process, clock, _precision, at) {
    process.put64(at, clock === REALTIME_CLOCK ? BigInt(Date.now()) * 1_000_000n : Math.round(performance.now() * 1e6));
  },

  random_get: (process, at, length) => fillRandom(process.slice(at, length)),

  // Files are always ready, so the call only waits if all subscriptions are clocks. An executor cannot block: it spins.
  poll_oneoff(process, subscriptions, events, count, countAt) {
    if (count === 0) throw Errno.INVAL;
    const { view } = process;
    process.slice(subscriptions, count * SUBSCRIPTION_BYTES);
    const all = Array.from({ length: count }, (_, i) => subscriptions + SUBSCRIPTION_BYTES * i);
    const typeOf = (/** @type {number} */ at) => view.getUint8(at + 8);
    const ready = all.filter((at) => typeOf(at) !== CLOCK_EVENT);
    if (ready.length === 0) {
      const [first] = all.map((at) => ({ at, deadline: deadlineOf(view, at) })).sort((a, b) => a.deadline - b.deadline);
      while (performance.now() < first.deadline) process.flushLogs();
      ready.push(first.at);
    }
    ready.forEach((at, i) => {
      const [event, type, userData] = [events + EVENT_BYTES * i, typeOf(at), view.getBigUint64(at, true)];
      const fd = type === CLOCK_EVENT ? null : view.getUint32(at + 16, true);
      process.slice(event, EVENT_BYTES).fill(0);
      process.put64(event, userData);
      view.setUint8(event + 10, type);
      if (fd === null) return;
      if (process.descriptors[fd] === undefined) return view.setUint16(event + 8, Errno.BADF, true);
      const { node, position } = process.descriptor(fd);
      process.put64(event + 16, Math.max(node.size - position, 0));
    });
    process.put32(countAt, ready.length);
  },

  sched_yield() {},
  proc_exit(_process, exitCode) {
    throw { exitCode };
  },

  sock_accept: socketCall,
  sock_recv: socketCall,
  sock_send: socketCall,
  sock_shutdown: socketCall,
};
