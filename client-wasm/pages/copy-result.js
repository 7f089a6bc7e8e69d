// Copying of a job's result to the clipboard: as a table for spreadsheets if the job ran over the rows of a file, else
// as JSON.

import { ask, explain, parseKeepingDigits } from '{{sibling:requests.js}}';
import { copy } from '{{sibling:copying.js}}';

/** Longer results must be downloaded instead. */
const MAX_CHARS = 8 * 1024 * 1024;
const TOO_LONG = 'This is too long for the clipboard. Download it instead.';

/** @param {Response} answer */
const textOf = async ({ body }) => {
  const reader = /** @type {ReadableStream} */ (body).pipeThrough(new TextDecoderStream()).getReader();
  for (let text = ''; ;) {
    const { done, value } = await reader.read();
    if (done) return text;
    text += value;
    if (text.length > MAX_CHARS) {
      reader.cancel();
      throw new RangeError(TOO_LONG);
    }
  }
};

/**
 * Unwraps a run result into its return value or error. It keeps its shard's number if failed shards are left out.
 * @param {any} result
 */
const valueOf = (result) => {
  if (result?.returnType === undefined) return result;
  if (!result.ok) return { error: result.error };
  return result.shard === undefined ? result.returnValue : { shard: result.shard, value: result.returnValue };
};

/** @param {string} answer */
const valuesOf = (answer) => {
  const { result, partial } = parseKeepingDigits(answer);
  const reduced = result ?? partial;
  // A search without a hit has the aggregate `null`.
  const known = reduced?.aggregate === undefined ? result : reduced.aggregate;
  return JSON.stringify(Array.isArray(known) ? known.map(valueOf) : valueOf(known), null, 2);
};

/**
 * Converts CSV to tab-separated text, which spreadsheets split into cells when it is pasted.
 * @param {string} csv
 */
const tabbed = (csv) => csv.replaceAll('\t', ' ').replace(/"(?:[^"]|"")*"|,/g, (it) => (it === ',' ? '\t' : it));

/**
 * Copies a job's result. Resolves with an error message, or with an empty string on success.
 * @param {string} job
 * @param {string} key
 * @param {boolean} isTable
 */
export const copyResult = async (job, key, isTable) => {
  const path = isTable ? `jobs/${job}/results?format=csv` : `jobs/${job}`;
  const text = ask({ key }, path).then(textOf).then(isTable ? tabbed : valuesOf);
  try {
    return (await copy(text)) ? '' : 'The browser does not let this page copy. Download it instead.';
  } catch (thrown) {
    return thrown instanceof RangeError ? thrown.message : explain(thrown);
  }
};
