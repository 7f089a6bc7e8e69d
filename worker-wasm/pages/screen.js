// @ts-check
// Keeps the screen on: with a wake lock or, where the browser grants none, as over plain HTTP, with a playing video.
//
// The video meets each engine's condition. Chromium wants it to fill the page, Firefox to have an audio track, and WebKit
// to be unmuted and not to loop. Only WebKit's is unmuted, because that needs a touch and interrupts other audio.

/** The position from which the video is rewound, well before its end. */
const REWIND_S = 5;

const isWebKit = navigator.vendor.startsWith('Apple');
const wakeLock = /** @type {WakeLock | undefined} */ (navigator.wakeLock);
const touchRequest = /** @type {HTMLElement} */ (document.getElementById('touch-request'));
let isWanted = false;
/** @type {WakeLockSentinel | undefined} */
let lock;
/** @type {HTMLIFrameElement | undefined} */
let frame;

const loadedVideo = () => frame?.contentDocument?.querySelector('video');

function loadVideo() {
  frame?.remove();
  frame = Object.assign(document.createElement('iframe'), { id: 'screen-video', src: 'screen', tabIndex: -1 });
  frame.setAttribute('aria-hidden', 'true');
  frame.onload = () => {
    const video = loadedVideo();
    if (!video) return void setTimeout(update, 10_000);
    video.style.cssText = 'position: fixed; top: 0; left: 0; width: 100%; height: 100%; object-fit: fill';
    video.muted = !isWebKit;
    video.ontimeupdate = () => video.currentTime > REWIND_S && (video.currentTime = 0);
    // A phone call or another player may pause it.
    video.onpause = () => setTimeout(update, 1000);
    update();
  };
  document.body.append(frame);
}

/** This must not await anything before `play`, or the browser would no longer attribute the call to a touch. */
function playVideo() {
  const video = loadedVideo();
  if (!video) return loadVideo();
  video.play().then(() => (touchRequest.hidden = true), (error) => (touchRequest.hidden = error.name !== 'NotAllowedError'));
}

function stopVideo() {
  loadedVideo()?.pause();
  touchRequest.hidden = true;
}

function update() {
  if (!isWanted) {
    lock?.release();
    lock = undefined;
    return stopVideo();
  }
  if (document.visibilityState !== 'visible' || lock?.released === false) return;
  if (!wakeLock) return playVideo();
  wakeLock.request('screen').then((granted) => {
    if (!isWanted || lock?.released === false) return granted.release();
    lock = granted;
    // The system may take the lock back, as when the battery is low.
    lock.onrelease = () => setTimeout(update, 1000);
    stopVideo();
  }, () => isWanted && playVideo());
}

/** @param {boolean} wanted */
export function keepScreenOn(wanted) {
  if (wanted === isWanted) return;
  isWanted = wanted;
  update();
}

document.addEventListener('visibilitychange', update);
// iOS reports a touch as a click only on elements that have a listener.
for (const element of document.body.children) element.addEventListener('click', () => touchRequest.hidden || update());
// The touch on Start can then play it.
if (isWebKit && !wakeLock) loadVideo();
