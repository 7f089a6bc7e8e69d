// Lazily loaded functions: `late('edit', …)` imports the module that exports `edit`, and calls it.

/** @type {[() => Promise<any>, ...string[]][]} */
const MODULES = [
  [() => import('{{later:editor.js}}'), 'edit'],
  [() => import('{{later:trial.js}}'), 'checkCode', 'runShard', 'unknownTimeZone', 'withKnown', 'withLocalSettings'],
  [() => import('{{later:packages.js}}'), 'withPackages'],
  [() => import('{{later:copy-result.js}}'), 'copyResult'],
  [() => import('{{later:blobs.js}}'), 'readBlob'],
  [() => import('{{later:dom.js}}'), 'confirmed', 'showCommand'],
  [() => import('{{later:copying.js}}'), 'copyOrSelect'],
  [() => import('{{later:example-files.js}}'), 'listExamples', 'chooseExampleFiles'],
  [() => import('{{later:parts.js}}'), 'showPart'],
  [() => import('{{later:requests.js}}'), 'sendRequest'],
  [() => import('{{later:file-upload.js}}'), 'storeFile'],
  [() => import('{{later:post-once.js}}'), 'postOnce'],
  [() => import('{{later:tab-key.js}}'), 'adoptKey'],
];

/**
 * @param {string} name
 * @param {...unknown} given
 * @returns {Promise<any>}
 */
globalThis.late = async (name, ...given) => {
  const [load] = /** @type {[() => Promise<any>]} */ (MODULES.find((names) => names.includes(name)));
  return (await load())[name](...given);
};
