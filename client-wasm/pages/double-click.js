// @ts-check
// Makes a double click act once. The first click changes the page, so the second would press whatever has moved under
// the pointer: "Resume" after "Pause", or the confirmation after "Cancel". Controls that are meant to be pressed in quick
// succession have the attribute `data-repeats`.

addEventListener('click', (event) => {
  const control = /** @type {Element} */ (event.target).closest('a, button, summary');
  if (event.detail < 2 || !control || control.closest('[data-repeats]')) return;
  event.preventDefault();
  event.stopImmediatePropagation();
}, { capture: true });
