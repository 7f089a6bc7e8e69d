// @ts-check
// The volunteer's GPU switch. It loads when the settings are opened, or when the switch is on.
//
// The page's program receives the events `offer` and `withdraw` from the switch.

import { tr } from '{{sibling:language.js}}';
import { watchGpu } from '{{sibling:worker-gpu-watchdog.js}}';

const SWITCH_KEY = 'cluster_worker_gpu';
// Tests set this entry by hand. Nothing in the product writes it.
const SOFTWARE_KEY = 'cluster_test_software_gpu';
const SOFTWARE_ADAPTER = /swiftshader|llvmpipe|lavapipe|\bwarp\b|basic render/i;

const box = /** @type {HTMLInputElement} */ (document.getElementById('gpu'));
const note = /** @type {HTMLElement} */ (document.getElementById('gpu-note'));
const overrunNotice = /** @type {HTMLElement} */ (document.getElementById('gpu-overrun'));

let isWorking = false;
let hasOverrun = false;
/** Why the GPU cannot be offered; empty as long as no reason is known. */
let problem = browserProblem();
/** @type {Promise<void> | null} Starts only with the switch, since requesting an adapter can wake a graphics card. */
let adapterCheck = null;
let isAdapterChecked = false;
/** @type {AbortController | null} Ends the offer. */
let claim = null;

/** @param {string} key */
function isSet(key) {
  try {
    return localStorage.getItem(key) === '1';
  } catch {
    return false;
  }
}

function remember() {
  try {
    if (box.checked) localStorage.setItem(SWITCH_KEY, '1');
    else localStorage.removeItem(SWITCH_KEY);
  } catch {
    // Storage is blocked, so the choice lasts as long as the page.
  }
}

function browserProblem() {
  if (!isSecureContext) return 'Not available: browsers allow it only on https pages.';
  return /** @type {any} */ (navigator).gpu ? '' : 'Not available: this browser has no WebGPU.';
}

async function adapterProblem() {
  const adapter = await /** @type {any} */ (navigator).gpu.requestAdapter().catch(() => null);
  if (!adapter) return 'Not available: this browser finds no graphics card that it can use.';
  const { isFallbackAdapter = adapter.isFallbackAdapter, architecture, description } = adapter.info ?? {};
  const isSoftware = isFallbackAdapter || SOFTWARE_ADAPTER.test(`${architecture} ${description}`);
  return isSoftware && !isSet(SOFTWARE_KEY) ? 'Not available: this browser only emulates a graphics card in software.' : '';
}

/** @param {AbortSignal} signal */
function offerUntil(signal) {
  // The page's program may be the caller, and takes no event until it has returned.
  queueMicrotask(() => {
    if (signal.aborted) return;
    signal.addEventListener('abort', () => queueMicrotask(() => box.dispatchEvent(new Event('withdraw'))));
    box.dispatchEvent(new Event('offer'));
    watchGpu(signal, stopAfterOverrun);
  });
}

function statusText() {
  if (hasOverrun) return tr('Switched off after a program held the graphics card too long. Reload the page to switch it on again.');
  return claim === null ? tr(problem) : tr('Offered to jobs that ask for it.');
}

function refresh() {
  box.disabled = problem !== '' || hasOverrun;
  if (problem || hasOverrun) box.checked = false;
  if (box.checked) {
    adapterCheck ??= adapterProblem().then((found) => {
      problem = found;
      isAdapterChecked = true;
      if (problem) box.checked = false;
      remember();
      refresh();
    });
  }
  const isWanted = box.checked && isAdapterChecked && isWorking;
  if (isWanted && claim === null) {
    claim = new AbortController();
    offerUntil(claim.signal);
  } else if (!isWanted) {
    claim?.abort();
    claim = null;
  }
  note.textContent = statusText();
}

function stopAfterOverrun() {
  hasOverrun = true;
  overrunNotice.hidden = false;
  // The stored setting switches the other tabs off too.
  box.checked = false;
  remember();
  refresh();
}

/** @param {{ isWorking: boolean, hasOverrun: boolean }} page */
export function update(page) {
  ({ isWorking } = page);
  if (page.hasOverrun && !hasOverrun) stopAfterOverrun();
  refresh();
}

box.checked = isSet(SWITCH_KEY);
box.addEventListener('change', () => {
  remember();
  refresh();
});
document.getElementById('language')?.addEventListener('translated', refresh);
addEventListener('storage', ({ key }) => {
  if (key !== SWITCH_KEY) return;
  box.checked = isSet(SWITCH_KEY);
  refresh();
});
refresh();
