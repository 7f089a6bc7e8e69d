// @ts-check
// The `navigator` of job code, which tells nothing about the device.

import { defineProperty, freeze, G } from './primordials.js';

/** `hardwareConcurrency` is the same on every device: a job has one thread here. @type {object} */
let jobNavigator = freeze({ __proto__: null, hardwareConcurrency: 1 }); // per executor

export function guardNavigator() {
  defineProperty(G, 'navigator', /** @type {{}} */ ({ __proto__: null, get: () => jobNavigator, enumerable: true }));
}

/**
 * Makes `base` the navigator, with the members of the present one and `more`. Must be called before any job code runs.
 * @type {(base: object, more?: object) => void}
 */
export function extendNavigator(base, more) {
  jobNavigator = freeze(Object.assign(base, jobNavigator, more));
}
