// @ts-check
// Backoff and cancellation, for uploads and downloads.

const FIRST_BACKOFF_MS = 250;
const MAX_BACKOFF_MS = 10000;

/** @param {number} failures in a row */
export const backoff = (failures) => new Promise((resolve) => setTimeout(resolve, Math.min(FIRST_BACKOFF_MS * 2 ** (failures - 1), MAX_BACKOFF_MS)));

/**
 * Returns a controller that is also aborted with each of `signals`. Abort it after use, which removes its listeners.
 * @param {(AbortSignal | undefined)[]} signals
 */
export function following(...signals) {
  const control = new AbortController();
  for (const signal of signals) {
    signal?.addEventListener('abort', () => control.abort(), { signal: control.signal });
    if (signal?.aborted) control.abort();
  }
  return control;
}
