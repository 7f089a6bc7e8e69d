// @ts-check
// Built-ins that the oldest supported browsers lack, and that the trampoline, the language runtimes and many libraries
// use. They handle only their arguments, so job code gains nothing by calling or replacing them.

import { apply, Bytes, defineProperty, G, getter, uncurry } from './primordials.js';

/** @type {(owner: object, methods: Record<string, Function>) => void} */
function polyfill(owner, methods) {
  for (const [name, value] of Object.entries(methods)) {
    if (!(name in owner)) defineProperty(owner, name, { value, writable: true, configurable: true });
  }
}

/** @type {(list: any, test: Function, receiver: unknown) => [index: number, value?: unknown]} */
function lastMatch(list, test, receiver) {
  for (let index = list.length - 1; index >= 0; index -= 1) {
    const value = list[index];
    if (apply(test, receiver, [value, index, list])) return [index, value];
  }
  return [-1];
}

for (const owner of [Array.prototype, Object.getPrototypeOf(Bytes.prototype), String.prototype]) {
  polyfill(owner, {
    /** @this {ArrayLike<unknown>} @param {number} position */
    at(position) {
      const offset = Math.trunc(position) || 0;
      const index = offset < 0 ? this.length + offset : offset;
      return index >= 0 && index < this.length ? this[index] : undefined;
    },
  });
}
for (const owner of [Array.prototype, Object.getPrototypeOf(Bytes.prototype)]) {
  polyfill(owner, {
    findLast(/** @type {Function} */ test, receiver = undefined) {
      return lastMatch(this, test, receiver)[1];
    },
    findLastIndex(/** @type {Function} */ test, receiver = undefined) {
      return lastMatch(this, test, receiver)[0];
    },
  });
}
polyfill(Object, { hasOwn: uncurry(Object.prototype.hasOwnProperty) });
polyfill(AbortSignal.prototype, {
  /** @this {AbortSignal} */
  throwIfAborted() {
    if (this.aborted) throw this.reason ?? new DOMException('The operation was aborted.', 'AbortError');
  },
});

const NativeMark = G.PerformanceMark;
const markDetail = NativeMark && getter(NativeMark.prototype, 'detail');
polyfill(G, {
  /**
   * A performance mark clones its detail with the browser's own algorithm. Buffers are copied instead of transferred,
   * and a port throws.
   * @param {unknown} value
   */
  structuredClone: (value) => markDetail(new NativeMark('', { startTime: 0, detail: [value] }))[0],
});
