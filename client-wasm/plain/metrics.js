// The metrics page: the cluster at a glance, its jobs and its devices, as the client page shows them.

import { whenOpen } from '{{sibling:session.js}}';
import devices from '{{sibling:devices.js}}';
import home from '{{sibling:home.js}}';

const PARTS = { home, devices };

let ends = new AbortController();

whenOpen((key) => {
  ends.abort();
  ends = new AbortController();
  for (const [name, show] of Object.entries(PARTS)) {
    const root = document.getElementById(`part-${name}`);
    root.textContent = '';
    show(root, { key, about: '', signal: ends.signal });
  }
});
