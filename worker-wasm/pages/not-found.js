// Translates the page for a wrong address, which works without this script.

import { chooseLanguage, tr } from '{{sibling:language.js}}';

const { title } = document;
document.getElementById('language').addEventListener('translated', () => (document.title = tr(title)));
chooseLanguage();
