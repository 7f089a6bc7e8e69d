// @ts-check
// The runtime's messages. The boundary answers pings and grants the GPU itself, and passes all work on.

import { installGpu } from './gpu.js';
import { clearTimers } from './guards.js';
import { isRunning, takeIdleWakeups } from './idle.js';
import { postReport } from './port.js';

/** @type {(message: any) => void} */
let workListener = () => {}; // per executor
let hasHadWork = false; // per executor

/** @param {(message: any) => void} listener */
export function listenForWork(listener) {
  workListener = listener;
}

function answerPing() {
  if (!isRunning) clearTimers();
  postReport('pong\t' + takeIdleWakeups());
}

/** @param {any} message `null` is a ping. */
export function dispatchMessage(message) {
  if (message === null) return answerPing();
  // The first job decides: jobs share an executor only if they agree on the GPU, and no job code has run yet.
  if (!hasHadWork && message.load?.needsGpu === true) installGpu();
  hasHadWork = true;
  return workListener(message);
}
