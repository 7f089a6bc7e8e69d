// @ts-check
// The names, totals, groups and limits of connected devices.

import { call, watch } from '{{sibling:calls.js}}';
import { make } from '{{sibling:dom.js}}';
import { count, counted } from '{{sibling:words.js}}';

const EVERY_MS = 3000;

/**
 * @typedef {object} Offer a row of `/api/workers`
 * @property {string} workerId
 * @property {string} [deviceId]
 * @property {string} [deviceName]
 * @property {{ shards: number, computeSeconds: number }} [contribution]
 * @property {{ count: number, advice: string }} [unusedCores]
 * @property {string} [group]
 * @property {number} [memoryMb]
 * @property {boolean} [gpu]
 * @property {boolean} [dataLimitReached]
 */

/** @param {Partial<Offer>} offer */
export const unusedText = ({ unusedCores: it }) => (it ? `${counted(it.count, 'core')} unused: ${it.advice}` : '');

/** @param {Partial<Offer>} offer */
export const offerText = ({ group, memoryMb, gpu, dataLimitReached }) =>
  [group && `group ${group}`, memoryMb && `${count(memoryMb)} MB for a job`, gpu && 'GPU', dataLimitReached && 'daily data limit reached']
    .filter(Boolean).join(' · ');

/**
 * Returns a function that finds a worker by its id.
 * @param {import('{{sibling:parts.js}}').Host} host
 * @param {(banned: { workerId: string, bannedAt: string }[]) => void} changed called after each response
 * @returns {(workerId: string) => Partial<Offer>}
 */
export const deviceOffers = (host, changed) => {
  /** @type {Map<string, Offer>} */
  let offers = new Map();
  // The rest of the page says when the server is unreachable.
  const refresh = watch(host, make('div'), async () => {
    const { workers, banned = [] } = await call(host, 'workers');
    offers = new Map(workers.map((/** @type {Offer} */ it) => [it.workerId, it]));
    changed(banned);
    return EVERY_MS;
  });
  addEventListener('devices-changed', refresh, { signal: host.signal });
  return (workerId) => offers.get(workerId) ?? {};
};
