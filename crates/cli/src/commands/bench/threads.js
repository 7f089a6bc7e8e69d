// Runs a script on threads of this machine, as a program of its own would: in a browser or in Node.
//
// Evaluates to a function. It cuts the units as the cluster does, and each thread takes the next piece
// when it is done with one. Threads are there and have read the script before the clock starts, as
// devices are that wait for work.
async ({ code, args, totalUnits, unitsPerShard, isSharded, threads }) => {
  const isNode = typeof process === 'object';

  const source = `
    const port = ${isNode ? "require('node:worker_threads').parentPort" : 'self'};
    const AsyncFunction = (async () => {}).constructor;
    const body = new AsyncFunction('args', 'console', '"use strict";\\n' + ${JSON.stringify(code)});
    const silent = new Proxy({}, { get: () => () => {} });
    const answer = async ({ args, brain }) => {
      if (brain) globalThis.__BRAIN__ = Object.freeze(brain);
      try {
        port.postMessage({ value: await body(args, silent) });
      } catch (thrown) {
        port.postMessage({ error: String(thrown) });
      }
    };
    ${isNode ? "port.on('message', answer)" : 'port.onmessage = ({ data }) => answer(data)'};
    port.postMessage('ready');
  `;

  // A thread, and a function that sends it a message and waits for its next.
  const start = () => {
    const thread = isNode
      ? new (require('node:worker_threads').Worker)(source, { eval: true })
      : new Worker(URL.createObjectURL(new Blob([source])));
    const answers = isNode
      ? (heard, failed) => thread.on('message', heard).on('error', (error) => failed(String(error)))
      : (heard, failed) => {
        thread.onmessage = ({ data }) => heard(data);
        thread.onerror = (event) => failed(event.message);
      };
    let settle;
    const next = () => new Promise((resolve, reject) => { settle = { resolve, reject }; });
    const ready = next();
    answers((message) => settle.resolve(message), (error) => settle.reject(error));
    const ask = (message) => {
      const answer = next();
      thread.postMessage(message);
      return answer;
    };
    return { ready, ask, end: () => thread.terminate() };
  };

  const sums = {};
  const add = ({ error, value }) => {
    if (error !== undefined) throw error;
    for (const [field, number] of Object.entries(value ?? {})) {
      if (Number.isFinite(number)) sums[field] = (sums[field] ?? 0) + number;
    }
  };

  // The next piece, as a script of the cluster sees its shard.
  let offset = 0;
  const nextPiece = () => ({
    parentJobId: 'local',
    shardId: offset / unitsPerShard,
    totalShards: Math.ceil(totalUnits / unitsPerShard),
    units: Math.min(unitsPerShard, totalUnits - offset),
    totalUnits,
    offset,
    attempt: 1,
    seed: 1,
  });

  const work = async ({ ask }) => {
    while (offset < totalUnits) {
      const piece = nextPiece();
      offset += piece.units;
      add(await ask(isSharded ? { args, brain: piece } : { args: { ...args, units: piece.units, offset: 0 } }));
    }
  };

  const crew = Array.from({ length: threads }, start);
  try {
    await Promise.all(crew.map(({ ready }) => ready));
    const started = performance.now();
    await Promise.all(crew.map(work));
    return { seconds: (performance.now() - started) / 1000, sums };
  } finally {
    crew.forEach(({ end }) => end());
  }
}
