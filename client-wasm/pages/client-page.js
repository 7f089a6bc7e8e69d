// Entry point of the dashboard. If it cannot start, the page says why.

import init, { start_page } from '{{sibling:client.js}}';
import { make } from '{{sibling:dom.js}}';
// It must follow another tab's sign-out before the dashboard reads the stored key.
import '{{sibling:tab-key.js}}';

/** @type {(error: unknown) => [heading: string, advice: string]} */
const explain = (error) => {
  if (typeof WebAssembly === 'undefined') {
    return ['WebAssembly is switched off', 'The dashboard needs WebAssembly, which Lockdown Mode and strict security '
      + 'settings disable. Allow it for this site, or use another browser.'];
  }
  if (error instanceof WebAssembly.CompileError) {
    return ['This browser cannot run the dashboard', 'It cannot compile the WebAssembly that the dashboard needs. '
      + 'Use a current version of Chrome, Edge, Firefox or Safari.'];
  }
  return ['The dashboard did not load', 'Check the connection to the server, then reload the page.'];
};

// The server's bare address redirects here, but a device that starts automatically must not wait for a click.
try {
  const [arrival] = /** @type {PerformanceNavigationTiming[]} */ (performance.getEntriesByType('navigation'));
  if (arrival?.redirectCount && !location.hash && localStorage.getItem('cluster_auto_start')) location.replace('worker');
} catch {
  // Storage is blocked.
}

try {
  await init();
  start_page();
} catch (error) {
  const [heading, advice] = explain(error);
  document.body.replaceChildren(
    make('header', { id: 'top' }, make('h1', {}, 'Cluster')),
    make('main', {}, make('section', { id: 'startup-error', role: 'alert' },
      make('h2', {}, heading),
      make('p', {}, advice),
      make('p.hint', {}, 'The ', make('code', {}, 'cluster'), ' command works without a browser.'))),
  );
  console.error(error);
}
