// @ts-check
// The volunteer's choice "Start automatically", with the backoff and the reloads of a page that nobody watches.
//
// This is a classic script, so that it also works if the page's modules fail to load. `host/unattended.rs` decides
// whether the device may start.
(() => {
  const CHOICE_KEY = 'cluster_auto_start';
  /** Holds the number of page loads in a row that have ended badly, counting this one, and the end of its backoff. */
  const CRASHES_KEY = 'cluster_crashes';
  /** A discarded tab and a killed browser look like crashes, so the first few cause no backoff. */
  const FREE_CRASHES = 2;
  const FIRST_BACKOFF_MS = 30_000;
  const MAX_BACKOFF_MS = 30 * 60_000;
  /** A page that has run for this long ends a series of crashes. */
  const STABLE_MS = 2 * 60_000;
  const RETRY_MS = 3000;

  const checkbox = /** @type {HTMLInputElement} */ (document.getElementById('auto-start'));
  let isReloading = false;

  /** @type {(key: string) => string} */
  function read(key) {
    try {
      return localStorage.getItem(key) ?? '';
    } catch {
      return '';
    }
  }

  /** @type {(key: string, value: string) => void} */
  function write(key, value) {
    try {
      localStorage.setItem(key, value);
    } catch {
      // Storage is blocked, so the choice could not be kept.
      checkbox.disabled = true;
    }
  }

  const isOn = () => read(CHOICE_KEY) === 'on';
  const show = () => void (checkbox.checked = isOn());
  const sleep = (/** @type {number} */ ms) => new Promise((resolve) => setTimeout(resolve, ms));

  /** @param {boolean} isChosen */
  function choose(isChosen) {
    write(CHOICE_KEY, isChosen ? 'on' : '');
    show();
  }

  /** Counts this page load as a crash until it closes normally, and returns its backoff. */
  function recordLoad() {
    const [count, startedAt] = read(CRASHES_KEY).split(' ').map(Number);
    const crashes = Date.now() - startedAt < STABLE_MS ? count : 0;
    const backoffMs = crashes > FREE_CRASHES ? Math.min(FIRST_BACKOFF_MS * 2 ** (crashes - FREE_CRASHES - 1), MAX_BACKOFF_MS) : 0;
    write(CRASHES_KEY, `${crashes + 1} ${Date.now() + backoffMs}`);
    addEventListener('pagehide', () => isReloading || write(CRASHES_KEY, ''));
    return backoffMs;
  }

  /** Returns a text that changes with the server's pages, or `null` if it does not serve them now. */
  async function pagesVersion() {
    const head = (/** @type {string} */ path) => fetch(path, { method: 'HEAD', cache: 'no-store' }).catch(() => null);
    const responses = await Promise.all(['worker', 'sandbox'].map(head));
    return responses.every((it) => it?.ok) ? responses.map((it) => it?.headers.get('etag')).join() : null;
  }

  const backoffMs = isOn() ? recordLoad() : 0;
  const backoff = sleep(backoffMs);
  const loadedVersion = pagesVersion();

  const autoStart = {
    isOn,
    clear: () => choose(false),
    backoffMs: () => backoffMs,
    /** Whether the server has other pages than when this one loaded. */
    async isUpgraded() {
      const version = await pagesVersion();
      const isUpgraded = version !== null && version !== await loadedVersion;
      // The reload that follows is no crash.
      if (isUpgraded) write(CRASHES_KEY, '');
      return isUpgraded;
    },
    /** Reloads once the server responds. Any earlier, the browser would show its own error page, and stay there. */
    async reload() {
      if (isReloading || !isOn()) return;
      isReloading = true;
      await backoff;
      do await sleep(RETRY_MS); while (await pagesVersion() === null);
      if (isOn()) location.reload();
    },
  };

  show();
  addEventListener('storage', show);
  checkbox.addEventListener('change', () => choose(checkbox.checked));
  Object.assign(self, { autoStart });
})();
