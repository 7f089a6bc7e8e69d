// @ts-check
// Binary parts of results. Each buffer is a message of its own, ahead of the reply that refers to it by index.

/** Smaller buffers stay in the JSON as base64. */
const MIN_BINARY_BYTES = 4096;
const MAX_BUFFERS = 1000;

const viewBuffer = getter(/** @type {Function} */ (TypedArray).prototype, 'buffer');

// The buffers posted for the running shard, and their size.
let bufferCount = 0;
let bufferBytes = 0;
/** How the buffers reach the server: `b` in a frame, `u` as files, `j` as files of which the last has the JSON. */
let delivery = 'b';

/** The limit of a result with its files. Hosts that take no binary data set no `maxOutput`. */
const maxOutputBytes = () => (job.maxOutput > mostBytes() ? job.maxOutput : mostBytes());

/** The size of the buffers as base64. */
const inlineBytes = () => round((bufferBytes * 4) / 3) + 4 * bufferCount;

/** @param {number} bytes */
function tooLarge(bytes) {
  const advice = job.maxOutput > 0 ? ' (RESULT_MAX_BYTES); return less for each item' : '';
  return 'it has ' + bytes + ' bytes, and ' + maxOutputBytes() + ' are allowed' + advice;
}

/** @param {Uint8Array} bytes */
function postBuffer(bytes) {
  const buffer = viewBuffer(bytes);
  const isWhole = kindOf(buffer) === '[object ArrayBuffer]' && bufferLength(buffer) === byteLength(bytes);
  // Posting copies the whole buffer, and that of a view may be all of a program's memory.
  post(port, isWhole ? buffer : viewBuffer(new Bytes(bytes)));
  bufferCount += 1;
}

/**
 * Returns the value of `$bytes` for these bytes: an index or base64.
 * @param {Uint8Array} bytes
 * @returns {number | string}
 */
function referenceTo(bytes) {
  const length = byteLength(bytes);
  if (job.maxOutput === undefined || length < MIN_BINARY_BYTES || bufferCount === MAX_BUFFERS) return toBase64(bytes);
  bufferBytes += length;
  // Beyond the limit buffers are only counted, for the error.
  if (bufferBytes <= maxOutputBytes()) postBuffer(bytes);
  return bufferCount - 1;
}

/** @param {Uint8Array} bytes */
const bytesJson = (bytes) => '{"$bytes":' + stringify(referenceTo(bytes)) + '}';

/**
 * Chooses the delivery of a program's result.
 * @param {string} json
 * @returns {string | null} why it is too large
 */
function deliverResult(json) {
  if (json.length * 3 + inlineBytes() <= mostBytes()) return null;
  const jsonBytes = json.length > maxOutputBytes() ? json.length : utf8Bytes(json);
  if (jsonBytes + inlineBytes() <= mostBytes()) return null;
  if (!(job.maxOutput > 0)) return excess(jsonBytes + inlineBytes());
  if (jsonBytes + bufferBytes > maxOutputBytes()) return tooLarge(jsonBytes + bufferBytes);
  delivery = jsonBytes > mostBytes() ? 'j' : 'u';
  if (delivery === 'j') postBuffer(encode(resultEncoder, json));
  return null;
}

const resultEncoder = new TextEncoder();

/** Returns the reply field that refers to the posted buffers, and resets them for the next shard. */
function takeBuffers() {
  const field = bufferCount === 0 ? '' : '\t' + delivery + bufferCount;
  bufferCount = bufferBytes = 0;
  delivery = 'b';
  return field;
}
