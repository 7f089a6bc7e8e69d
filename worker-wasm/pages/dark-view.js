// @ts-check
// The dark view, which spares a display that stays on. It lasts until a touch, also across reloads.

const CHOICE_KEY = 'cluster_dark_view';

const [opener, view] = ['darken', 'dark-view'].map((id) => /** @type {HTMLElement} */ (document.getElementById(id)));
let isChosen = false;
try {
  isChosen = localStorage.getItem(CHOICE_KEY) === 'on';
} catch {
  // Storage is blocked.
}

/** @param {boolean} isAllowed False while the page needs the volunteer, as before Start. */
export function allowDarkView(isAllowed) {
  opener.hidden = !isAllowed;
  view.hidden = !(isAllowed && isChosen);
  document.documentElement.classList.toggle('dark-view', !view.hidden);
}

/** @param {boolean} isDark */
function choose(isDark) {
  isChosen = isDark;
  try {
    localStorage.setItem(CHOICE_KEY, isDark ? 'on' : '');
  } catch {
    // Storage is blocked, so the choice lasts as long as the page.
  }
  allowDarkView(true);
  (isDark ? view : opener).focus();
}

opener.addEventListener('click', () => choose(true));
view.addEventListener('click', () => choose(false));
