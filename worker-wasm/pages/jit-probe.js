// @ts-check
// Detects an engine that only interprets, as Safari does on plain HTTP since iOS 27. The page builder puts it in front of
// `worker-runtime.js`.
//
// It compares two WebAssembly loops. One is padded with instructions that every compiler removes, and that an interpreter must
// execute. The ratio of their speeds is therefore near 1 with a compiler, however slow the device is.

/** The pairs of `i32.const` and `drop` in the padded loop. They make JavaScriptCore's interpreter about 40 times slower. */
const JIT_PADDING = 128;
/** A lower ratio shows a compiler. */
const JIT_MIN_INTERPRETED_RATIO = 8;
/** A compiler is believed after few rounds. An interpreter takes many, since load or a pending compilation can mimic it. */
const JIT_MIN_ROUNDS = 3;
const JIT_MAX_ROUNDS = 24;
const JIT_WINDOW_MS = 3;
const JIT_PAUSE_MS = 25;
const JIT_STEPS_PER_CALL = 2000;

/**
 * @param {number} padding
 * @returns {Promise<(steps: number) => void>} a function that counts down from `steps`
 */
async function countdownLoop(padding) {
  // A length in two bytes of LEB128, and the content.
  const sized = (/** @type {number[]} */ bytes) => [(bytes.length & 0x7f) | 0x80, bytes.length >> 7, ...bytes];
  const body = [
    ...[0x00, 0x03, 0x40], // No locals; loop
    ...Array.from({ length: padding }, () => [0x41, 0x01, 0x1a]).flat(), // (drop (i32.const 1))
    ...[0x20, 0x00, 0x41, 0x01, 0x6b, 0x22, 0x00], // (local.tee 0 (i32.sub (local.get 0) (i32.const 1)))
    ...[0x0d, 0x00, 0x0b, 0x0b], // br_if 0; end; end
  ];
  const bytes = [
    ...[0x00, 0x61, 0x73, 0x6d, 0x01, 0x00, 0x00, 0x00],
    ...[0x01, ...sized([0x01, 0x60, 0x01, 0x7f, 0x00])], // (type (func (param i32)))
    ...[0x03, ...sized([0x01, 0x00])], // (func (type 0))
    ...[0x07, ...sized([0x01, 0x01, 0x66, 0x00, 0x00])], // (export "f" (func 0))
    ...[0x0a, ...sized([0x01, ...sized(body)])],
  ];
  const { instance } = await WebAssembly.instantiate(new Uint8Array(bytes));
  return /** @type {(steps: number) => void} */ (instance.exports.f);
}

/**
 * @param {(steps: number) => void} loop
 * @returns {number} the calls per millisecond in one short window
 */
function loopSpeed(loop) {
  const start = performance.now();
  for (let calls = 1; ; calls++) {
    loop(JIT_STEPS_PER_CALL);
    const elapsedMs = performance.now() - start;
    if (elapsedMs >= JIT_WINDOW_MS) return calls / elapsedMs;
  }
}

/** @returns {Promise<boolean>} whether the engine certainly has no JIT compiler */
async function lacksJit() {
  const [empty, padded] = await Promise.all([countdownLoop(0), countdownLoop(JIT_PADDING)]);
  // Other programs can only slow a window down, so the best one is the closest to the truth.
  let [emptySpeed, paddedSpeed] = [0, 0];
  for (let round = 1; round <= JIT_MAX_ROUNDS; round++) {
    emptySpeed = Math.max(emptySpeed, loopSpeed(empty));
    paddedSpeed = Math.max(paddedSpeed, loopSpeed(padded));
    if (round >= JIT_MIN_ROUNDS && emptySpeed < JIT_MIN_INTERPRETED_RATIO * paddedSpeed) return false;
    await new Promise((resolve) => setTimeout(resolve, JIT_PAUSE_MS));
  }
  return true;
}

Object.assign(globalThis, { lacksJit });
