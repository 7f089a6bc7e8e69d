// Entry point of the volunteer's page.

import init, { start_page } from '{{sibling:worker.js}}';

// The page's only Trusted Types policy, which allows this one URL.
const address = new URL('{{sibling:worker-runtime.js}}', import.meta.url).href;
const policy = self.trustedTypes?.createPolicy('worker', { createScriptURL: () => address });
self.startWorker = () => new Worker(policy?.createScriptURL('') ?? address, { type: 'module' });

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

// `floor.js` has already explained why an unsupported browser is blocked.
if (document.body.dataset.state !== 'blocked') {
  await init();
  start_page();
}
