// From a fresh realm to one that takes work.

import './polyfills.js';
import { harden } from './guards.js';
import { guardImports } from './import-guard.js';
import { dispatchMessage } from './inbox.js';
import { openPort, postReport } from './port.js';
import { eventData, eventPorts, G, removeListener, stopPropagation } from './primordials.js';
import { needsImportGuard, probe, probeField } from './self-test.js';

// The WebAssembly module with the portable `Math`, from the broker.
export let libmBase64 = ''; // per executor

// Says that it takes work: a field for each global that is left (-) and each answer to a probe (+).
function open(port, answers, guardsImports, loadLayers) {
  const left = harden().map((name) => '\t-' + name).join('');
  if (guardsImports) guardImports();
  loadLayers();
  openPort(port, dispatchMessage);
  postReport('ready' + left + Object.entries(answers).map(probeField).join(''));
}

// The page builder calls this with the function that evaluates all modules outside the boundary. They run only in a
// hardened realm, so they cannot keep a global that job code must not have.
export function startExecutor(loadLayers) {
  addEventListener('message', function init(event) {
    stopPropagation(event);
    removeListener(G, 'message', init);
    const [port] = eventPorts(event);
    const { isProbe, server, hasPolicy, guardsImports, libm } = eventData(event);
    libmBase64 = libm;
    if (isProbe) probe(server, hasPolicy).then((answers) => open(port, answers, needsImportGuard(answers), loadLayers));
    else open(port, {}, guardsImports, loadLayers);
  });
}
