// Entry point of the volunteer's page.

import init, { start_page } from '{{sibling:worker.js}}';

// The page's only Trusted Types policy, which allows this one URL.
const address = new URL('{{sibling:worker-runtime.js}}', import.meta.url).href;
const policy = self.trustedTypes?.createPolicy('worker', { createScriptURL: () => address });
self.startWorker = () => new Worker(policy?.createScriptURL('') ?? address, { type: 'module' });

// `floor.js` has already explained why an unsupported browser is blocked.
if (document.body.dataset.state !== 'blocked') {
  await init();
  start_page();
}
