// @ts-check
// The port to the runtime. Nothing outside this file holds it.

import { addListener, bufferLength, eventData, NativeTypeError, post, sliceText, startPort } from './primordials.js';

/** @type {MessagePort | null} */
let port = null; // per executor

/** @type {(given: MessagePort, receive: (message: any) => void) => void} */
export function openPort(given, receive) {
  port = given;
  addListener(port, 'message', (/** @type {MessageEvent} */ event) => receive(eventData(event)));
  startPort(port);
}

/**
 * Posts one of the messages that `src/runtime/report.rs` parses. The runtime distrusts them all, except those about the
 * GPU, which only `postGpuState` can send.
 * @param {string} text
 */
export function postReport(text) {
  if (typeof text !== 'string' || sliceText(text, 0, 3) === 'gpu') throw new NativeTypeError('this is not a report');
  post(port, text);
}

/** Posts the bytes that a later report refers to. @param {ArrayBuffer} buffer */
export function postBytes(buffer) {
  // Throws unless the argument is a buffer.
  bufferLength(buffer);
  post(port, buffer);
}

/** @param {boolean} isBusy */
export function postGpuState(isBusy) {
  post(port, isBusy ? 'gpu\t1' : 'gpu\t0');
}
