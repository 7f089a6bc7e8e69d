// @ts-check
// The trampoline's modules as scripts, for tests that run a few of them in a realm of their own.
import fs from 'node:fs';

/**
 * Joins modules as the page builder does. The test supplies whatever else they import, as globals.
 * @param {string[]} names Paths below `trampoline/` without the extension, each after those that it imports.
 */
export function sourceOf(...names) {
  const sources = names.map((name) => fs.readFileSync(new URL(`trampoline/${name}.js`, import.meta.url), 'utf8'));
  return sources.join('').replace(/^import [^;]*;$|^export /gm, '');
}

/** The modules behind `installRegion`, which import nothing else. */
export const REGION_SOURCE = sourceOf(...['date-constructor', 'date-range', 'zone-rules', 'time-zone', 'locale', 'region'].map((name) => `environment/${name}`));
