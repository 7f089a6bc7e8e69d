// The metrics page: the cluster at a glance, its jobs and its devices, as the client page shows them.

import { whenOpen } from '{{sibling:session.js}}';
// The dashboard's module sends its requests and opens its dialogs through this script.
import '{{sibling:studio.js}}';

let isShown = false;

whenOpen(async (key) => {
  if (isShown) return;
  isShown = true;
  const root = document.getElementById('open');
  try {
    const dashboard = await import('{{later:client.js}}');
    await dashboard.default();
    dashboard.show_metrics(root, key, document.body.dataset.role);
  } catch {
    root.textContent = 'The metrics could not be loaded. Allow WebAssembly for this site, and reload the page.';
  }
});
