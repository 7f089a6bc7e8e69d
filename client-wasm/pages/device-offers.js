// @ts-check
// The group, memory, GPU and data limit of connected devices.

import { call, watch } from '{{sibling:calls.js}}';
import { make } from '{{sibling:dom.js}}';
import { count } from '{{sibling:words.js}}';

const EVERY_MS = 5000;

/** @param {{ group?: string, memoryMb?: number, gpu?: boolean, dataLimitReached?: boolean }} worker */
const offerOf = ({ group, memoryMb, gpu, dataLimitReached }) =>
  [group && `group ${group}`, memoryMb && `${count(memoryMb)} MB for a job`, gpu && 'GPU', dataLimitReached && 'daily data limit reached']
    .filter(Boolean).join(' · ');

/**
 * Returns a function that describes a worker by its id.
 * @param {import('{{sibling:parts.js}}').Host} host
 * @param {() => void} changed called after each response
 * @returns {(workerId: string) => string | undefined}
 */
export const deviceOffers = (host, changed) => {
  /** @type {Map<string, string>} */
  let offers = new Map();
  // The rest of the page says when the server is unreachable.
  watch(host, make('div'), async () => {
    const { workers } = await call(host, 'workers');
    offers = new Map(workers.map((/** @type {any} */ it) => [it.workerId, offerOf(it)]));
    changed();
    return EVERY_MS;
  });
  return (workerId) => offers.get(workerId);
};
