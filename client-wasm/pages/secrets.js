// @ts-check
// The search for secrets in what the dashboard sends, because volunteers can read all of it.

import { confirmed } from '{{sibling:dom.js}}';
import { Rules, Scanner } from '{{sibling:secret-scanner.js}}';
import patterns from '{{sibling:secret-patterns.js}}';

const PART_BYTES = 8 << 20;
const RULES = new Rules(patterns);

/**
 * The secrets that the user has chosen to send, until the page is left.
 * @type {Set<string>}
 */
const allowed = new Set();
/** Parallel uploads ask one after another. */
let lastQuestion = Promise.resolve(true);
/** A question whose view has been left counts as declined, also if it has not been shown yet. */
let views = 0;
addEventListener('hashchange', () => views++);

/**
 * Returns why a request's body must not be sent, if it has the API key, or a secret that the user keeps back.
 * @param {Blob | string} body
 * @param {string} key
 * @param {'file' | 'rows'} kind
 */
export const secretProblem = async (body, key, kind) => {
  const isConfiguration = kind === 'file' && body instanceof File && RULES.isConfiguration(body.name);
  const [blob, scanner, decoder] = [new Blob([body]), new Scanner(RULES, isConfiguration ? 'configuration' : kind), new TextDecoder()];
  const view = views;
  const subject = body instanceof File ? body.name : 'This';
  for (let start = 0; start < blob.size; start += PART_BYTES) {
    const bytes = new Uint8Array(await blob.slice(start, start + PART_BYTES + key.length).arrayBuffer());
    if (decoder.decode(bytes).includes(key)) {
      return `${subject} contains your API key, which volunteers could read, so it was not sent. Remove the key from it.`;
    }
    scanner.push(bytes.subarray(0, PART_BYTES));
  }
  scanner.finish();
  const findings = scanner.findings();
  const describe = () => [...new Set(findings.filter(({ value }) => !allowed.has(value)).map((it) => it.description))].join(' and ');
  if (!describe()) return undefined;
  lastQuestion = lastQuestion.then(async () => {
    const detail = `${subject} contains ${describe()}. Volunteers can read all that a job sends.`;
    const ask = () => view === views && confirmed('Send what looks like a secret?', detail, 'Send it', undefined, 'Do not send');
    if (describe() && !(await ask())) return false;
    for (const { value } of findings) allowed.add(value);
    return true;
  });
  if (await lastQuestion) return undefined;
  return `${subject} contains ${describe()}, so it was not sent. Remove the secret, or try again and choose “Send it”.`;
};
