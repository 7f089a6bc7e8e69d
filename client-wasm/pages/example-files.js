// The gallery's assets, whose URLs only scripts know, and the file fields that an example fills.

import { chooseFile } from '{{sibling:directory-input.js}}';

/** @typedef {{ field: string, name: string, url: string }} Asset a file, and the id of the field that takes it */
/** @typedef {{ title: string, picture?: string, file?: Asset, directory?: { name: string, files: Asset[] } }} Example */

/** @param {string} name */
const urlOf = (name) => new URL(name, import.meta.url).href;

/** @type {() => Promise<Example[]>} */
const examples = async () => (await fetch(urlOf('{{later:gallery.json}}'))).json();

/** @param {Asset} asset */
const fileOf = async ({ name, url }) => new File([await (await fetch(urlOf(url))).blob()], name);

/** Returns the list that `src/components/gallery.rs` shows, as JSON. */
export const listExamples = async () => JSON.stringify((await examples()).map((it) => ({ ...it, picture: it.picture && urlOf(it.picture) })));

/** @param {string} title */
export const chooseExampleFiles = async (title) => {
  const { file, directory } = (await examples()).find((it) => it.title === title) ?? {};
  if (file) chooseFile(file.field, await fileOf(file));
  if (!directory) return;
  const entries = await Promise.all(directory.files.map(async (it) => ({ name: it.name, file: await fileOf(it) })));
  document.getElementById('directory-field')?.dispatchEvent(new CustomEvent('example', { detail: { name: directory.name, entries } }));
};
