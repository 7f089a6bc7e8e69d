// Entry point of the volunteer's page.

import init, { start_page } from '{{sibling:worker.js}}';
import { chooseLanguage } from '{{sibling:language.js}}';
import { allowDarkView } from '{{sibling:dark-view.js}}';
import { keepScreenOn } from '{{sibling:screen.js}}';
import { addTraffic } from '{{sibling:traffic-store.js}}';

// The page's only Trusted Types policy, which allows these URLs.
const scripts = { runtime: '{{sibling:worker-runtime.js}}', unpacker: '{{later:unpack.js}}' };
const addressOf = (name) => new URL(scripts[name], import.meta.url).href;
const policy = self.trustedTypes?.createPolicy('worker', { createScriptURL: addressOf });
const start = (name) => new Worker(policy?.createScriptURL(name) ?? addressOf(name), { type: 'module' });

// Serves `unpack` in `worker-runtime.js`.
function unpackForRuntime({ data, ports: [port] }) {
  if (!data.packed) return;
  const unpacker = start('unpacker');
  unpacker.onmessage = (response) => port.postMessage(response.data);
  unpacker.onerror = () => { unpacker.terminate(); port.postMessage(null); };
  unpacker.postMessage(data);
}

// Serves `storeTraffic` in `worker-runtime.js`.
function storeForRuntime({ data: { traffic }, ports: [port] }) {
  if (traffic) port.postMessage(addTraffic(...traffic));
}

let sourceRequests = 0;
async function showFunctions({ data: { pythonInput } }) {
  if (!pythonInput) return;
  const request = ++sourceRequests;
  const box = document.getElementById('functions');
  box.hidden = true;
  if (pythonInput.length === 0) return;
  const text = await (await import('{{later:python-source.js}}')).functionsIn(...pythonInput);
  if (request !== sourceRequests) return;
  document.getElementById('source-functions').textContent = text;
  box.hidden = text === '';
}

self.startWorker = () => {
  const runtime = start('runtime');
  runtime.addEventListener('message', unpackForRuntime);
  runtime.addEventListener('message', storeForRuntime);
  runtime.addEventListener('message', showFunctions);
  return runtime;
};

const settings = document.querySelector('#settings details');
let gpuSwitch = null;
let gpuState = { isWorking: false, hasOverrun: false };
function updateGpuSwitch() {
  try {
    if (settings.open || localStorage.getItem('cluster_worker_gpu')) gpuSwitch ??= import('{{later:worker-gpu.js}}');
  } catch {
    // Storage is blocked.
  }
  gpuSwitch?.then(({ update }) => update(gpuState), () => (gpuSwitch = null));
}
settings.addEventListener('toggle', updateGpuSwitch);
addEventListener('storage', updateGpuSwitch);
self.setGpuState = (isWorking, hasOverrun) => {
  gpuState = { isWorking, hasOverrun };
  updateGpuSwitch();
};

// A button's action moves other controls under the finger, such as "Finish and leave" after Start. So its place is
// covered for as long as the second half of a double tap may take.
const DOUBLE_TAP_MS = 1000;
addEventListener('click', ({ target, detail, clientX, clientY }) => {
  // A keyboard's click has no detail.
  if (detail === 0 || !target.closest('button')) return;
  const guard = Object.assign(document.createElement('div'), { className: 'tap-guard' });
  Object.assign(guard.style, { left: `${clientX}px`, top: `${clientY}px` });
  document.body.append(guard);
  setTimeout(() => guard.remove(), DOUBLE_TAP_MS);
}, { capture: true });

Object.assign(self, { allowDarkView, keepScreenOn });

const translated = chooseLanguage();
// `floor.js` has already explained why an unsupported browser is blocked.
if (document.body.dataset.state !== 'blocked') {
  Promise.all([init(), translated]).then(start_page);
}
