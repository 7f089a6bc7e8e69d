// @ts-check
// Submission of a job that the server creates only once, even if its response is lost and the user presses Run again.

import { ApiError, sendRequest } from '{{sibling:requests.js}}';

/** It starts like the names in `src/storage.rs`, so signing out and any change of key remove it. */
const UNANSWERED = 'cluster_client_forms:unanswered';

/**
 * The submission whose response has not arrived, with its idempotency key.
 * @type {{ typed: string, body: string, id: string } | null}
 */
let unanswered = null;
try {
  unanswered = JSON.parse(sessionStorage.getItem(UNANSWERED) ?? 'null');
} catch { /* Storage is blocked, so a reload forgets the submission. */ }

/** @param {typeof unanswered} submission */
const remember = (submission) => {
  unanswered = submission;
  try {
    if (submission) sessionStorage.setItem(UNANSWERED, JSON.stringify(submission));
    else sessionStorage.removeItem(UNANSWERED);
  } catch { /* As above. */ }
};

/**
 * Posts `body`, and returns the text of the response. Throws as `sendRequest` does. `typed` is what the user has entered,
 * to which `body` may add the result of a trial run.
 * @type {(key: string, path: string, typed: string, body: string) => Promise<string>}
 */
export const postOnce = async (key, path, typed, body) => {
  // `randomUUID` is missing over plain HTTP.
  const submission = unanswered?.typed === typed ? unanswered : { typed, body, id: crypto.getRandomValues(new Uint32Array(4)).join('-') };
  const isRepeat = submission === unanswered;
  remember(submission);
  try {
    const headers = { 'content-type': 'application/json', 'idempotency-key': submission.id };
    const text = await (await sendRequest(key, path, { method: 'POST', headers, body: submission.body })).text();
    remember(null);
    return text;
  } catch (thrown) {
    // A refused first attempt has created nothing. Any other error, such as a proxy's, leaves that open.
    if (!isRepeat && thrown instanceof ApiError && thrown.status < 500) remember(null);
    throw thrown;
  }
};
