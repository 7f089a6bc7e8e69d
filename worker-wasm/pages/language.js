// @ts-check
// The page's language. English is in the sources, and is the key into the catalogue of each other language.

/** @type {Map<string, { name: string, file?: string }>} */
const LANGUAGES = new Map([
  ['en', { name: 'English' }],
  ['de', { name: 'Deutsch', file: '{{later:text-de.json}}' }],
  ['es', { name: 'Español', file: '{{later:text-es.json}}' }],
  ['fr', { name: 'Français', file: '{{later:text-fr.json}}' }],
  ['pt', { name: 'Português', file: '{{later:text-pt.json}}' }],
  ['zh', { name: '中文', file: '{{later:text-zh.json}}' }],
]);
const CHOICE_KEY = 'cluster_language';

const select = /** @type {HTMLSelectElement} */ (document.getElementById('language'));
const notice = /** @type {HTMLElement} */ (document.getElementById('machine-made'));
const originals = staticTexts();
/** @type {Map<string, string>} */
let catalogue = new Map();

/** @param {string} text */
export const tr = (text) => catalogue.get(text) ?? text;

/** The text nodes and labels of the HTML, with their English text. */
function staticTexts() {
  /** @type {Node[]} */
  const nodes = Array.from(document.querySelectorAll('[aria-label]')).flatMap((it) => it.getAttributeNode('aria-label') ?? []);
  const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  while (walker.nextNode()) {
    if (!walker.currentNode.parentElement?.closest('#asker, #project')) nodes.push(walker.currentNode);
  }
  return nodes.map((node) => ({ node, text: node.nodeValue ?? '' }));
}

/** Shows the selected language. If its catalogue does not load, the current one stays. */
async function show() {
  const code = select.value;
  const file = LANGUAGES.get(code)?.file;
  const texts = file ? await fetch(new URL(file, import.meta.url)).then((it) => (it.ok ? it.json() : null)).catch(() => null) : {};
  if (select.value !== code) return;
  if (texts === null) {
    select.value = document.documentElement.lang;
    return;
  }
  catalogue = new Map(Object.entries(texts));
  for (const { node, text } of originals) node.nodeValue = text.replace(text.trim(), tr);
  document.documentElement.lang = code;
  notice.hidden = !file;
  select.dispatchEvent(new Event('translated'));
}

/** Applies the volunteer's earlier choice, or else the browser's. */
export function chooseLanguage() {
  const wanted = navigator.languages.map((it) => it.split('-')[0].toLowerCase());
  try {
    wanted.unshift(localStorage.getItem(CHOICE_KEY) ?? '');
  } catch {
    // Storage is blocked.
  }
  for (const [code, { name }] of LANGUAGES) select.add(Object.assign(new Option(name, code), { lang: code }));
  select.value = wanted.find((it) => LANGUAGES.has(it)) ?? 'en';
  select.hidden = false;
  return show();
}

select.addEventListener('change', () => {
  show();
  try {
    localStorage.setItem(CHOICE_KEY, select.value);
  } catch {
    // Storage is blocked, so the choice lasts as long as the page.
  }
});
Object.assign(self, { translationOf: (/** @type {string} */ text) => catalogue.get(text) });
