// @ts-check
// The stored count of the device's daily traffic. The page keeps it for `data-account.js`, since a Web Worker has no local storage.

const TRAFFIC_KEY = 'cluster_worker_traffic';

/**
 * @param {number} day a change resets the count
 * @param {number} bytes negative for a refund
 * @returns {number} the day's total, or 0 if it cannot be stored
 */
export function addTraffic(day, bytes) {
  try {
    const [storedDay, stored] = (localStorage.getItem(TRAFFIC_KEY) ?? '').split(' ').map(Number);
    const total = Math.max(0, (storedDay === day ? stored || 0 : 0) + bytes);
    localStorage.setItem(TRAFFIC_KEY, `${day} ${total}`);
    return total;
  } catch {
    // Storage is blocked or full, so the count lasts as long as the page.
    return 0;
  }
}
