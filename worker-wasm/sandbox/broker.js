// Inside the sandbox frame: spawns and terminates executors for the runtime, and answers its pings.
//
// Lives here: the executors' handles, and a hold on what they have compiled. Not here: results, job code, or any
// other use of their ports: each executor's port is passed on unread.
(() => {
  'use strict';

  const EXECUTOR = 'data:text/javascript;base64,' + btoa('{{trampoline}}');
  // It goes to executors in a message, because each character of their address slows their start.
  const libm = '{{libm}}';
  // Time for which an interpreter stays fast without an executor, in milliseconds.
  const KEEP_COMPILED_MS = 300_000;
  // Time for the browser to report a blocked script, in milliseconds.
  const VIOLATION_LIMIT_MS = 3000;
  // The size that the garbage collector is shown for a terminated executor, in bytes.
  const BALLAST_BYTES = 4 << 20;
  const executors = new Map();
  let control = null;
  let compiled = null;
  let release = 0;

  const say = (message) => control.postMessage(message);

  // An executor that broke is reported once, however many errors it throws afterwards.
  function reportDeath(id, worker) {
    worker.onerror = (event) => {
      event.preventDefault();
      worker.onerror = null;
      say({ type: 'died', id, reason: String(event.message).slice(0, 200) });
    };
  }

  // Chromium gives a module's optimised code to whoever compiles the same bytes, as long as somebody holds the module.
  // It is given to nobody from here. Said before any job code runs, so only the first message counts.
  function holdCompiled(worker) {
    worker.onmessage = ({ data }) => {
      worker.onmessage = null;
      compiled = data;
    };
  }

  // Resolves with whether the browser reports that its policy has stopped a script from the server. A failure to load
  // would prove nothing, because the request could have been lost on its way.
  const probePolicy = () => new Promise((resolve) => {
    document.addEventListener('securitypolicyviolation', (event) => {
      if (event.effectiveDirective.startsWith('script-src') && event.disposition !== 'report') resolve(true);
    });
    setTimeout(resolve, VIOLATION_LIMIT_MS, false);
    document.head.append(Object.assign(document.createElement('script'), { src: 'probe?policy' }));
  });

  async function spawn({ id, isProbe, guardsImports, port }) {
    try {
      const worker = new Worker(EXECUTOR);
      executors.set(id, worker);
      reportDeath(id, worker);
      holdCompiled(worker);
      const probing = isProbe ? { server: new URL('.', location.href).href, hasPolicy: await probePolicy() } : null;
      worker.postMessage({ isProbe, guardsImports, libm, ...probing }, [port]);
    } catch (error) {
      say({ type: 'died', id, reason: String(error).slice(0, 200) });
    }
  }

  // A terminated worker's object holds copies of its address and its connections to other processes, until it is collected.
  // Chromium does not count those, and this frame allocates so little that thousands of workers would pile up. It does
  // count a buffer, whose pages take no memory as long as nothing touches them.
  function terminate(worker) {
    worker.terminate();
    try {
      worker.ballast = new ArrayBuffer(BALLAST_BYTES);
    } catch {
      // The engine has collected all garbage before it gave up.
    }
  }

  function kill({ id }) {
    if (executors.has(id)) terminate(executors.get(id));
    executors.delete(id);
    clearTimeout(release);
    release = setTimeout(() => (compiled = null), KEEP_COMPILED_MS);
  }

  const COMMANDS = {
    spawn,
    kill,
    ping: ({ id }) => say({ type: 'pong', id }),
  };

  // What the frame itself can reach; all of it must be closed.
  function openDoors() {
    const doors = {
      origin: () => self.origin !== 'null',
      parent: () => parent.document,
      storage: () => localStorage,
      cookie: () => typeof document.cookie === 'string',
    };
    return Object.keys(doors).filter((name) => {
      try {
        return doors[name]();
      } catch {
        return false;
      }
    });
  }

  addEventListener('message', (event) => {
    const isHost = event.source === parent && event.origin === location.origin;
    if (!isHost || control || event.ports.length !== 1) return;
    [control] = event.ports;
    control.onmessage = ({ data }) => COMMANDS[data.type](data);
    say({ type: 'open', doors: openDoors() });
  });
})();
