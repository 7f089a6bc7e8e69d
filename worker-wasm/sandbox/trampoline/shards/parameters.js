// @ts-check
// Refuses a function that expects its values by name, such as `add(a, b)`. It would get the item and the job instead, and
// JavaScript would calculate with those without an error.

import { getOwnPropertyDescriptor, indexOf, match, NativeTypeError, sliceText, uncurry } from '../boundary/api.js';
import { job } from '../values/job.js';

const sourceOfFunction = uncurry(Function.prototype.toString);
export const TO_PRIMITIVE = Symbol.toPrimitive;

// Captures the name of a first parameter without parentheses or with them, the name of the second, and the start of a
// default of the second that is not an object.
const FIRST_PARAMETERS = /^(?:async\s+)?([\w$]+)\s*=>|^[^(]*\(\s*(?:([\w$]+)|\{[^{}]*\}|\[[^[\]]*\])\s*(?:=[^,()]*)?(?:,\s*([\w$]+)\s*(=\s*[^\s{])?)?/;
const USUAL_NAME = /^(?:_|item|args|job|console)$/;
const PROPERTY_AFTER = /^(?:\??\.([\w$]+)|(?:\?\.)?\[['"])/;
const UNPACKING_BEFORE = /(?:\}\s*=|\.\.\.)\s*$/;
const WORD_BEFORE = /[\w$]$/;
const WORD_AFTER = /^[\w$]/;
/** The characters around a name that the patterns above look at. */
const CONTEXT_CHARS = 100;

/**
 * The parameters that may be misunderstood, by name; '' for one that is known to be right.
 * @type {{ job: object | null, first: string, second: string, hasDefault: boolean }}
 */
let doubted = { job: null, first: '', second: '', hasDefault: false }; // per job

/** @type {(holder: unknown, name: string) => boolean} */
const hasField = (holder, name) => typeof holder === 'object' && holder !== null && getOwnPropertyDescriptor(holder, name) !== undefined;

/**
 * Whether the job's code takes `name` apart, or reads a field of `value` from it.
 * @type {(name: string, value: unknown) => boolean}
 */
function isUsedAs(name, value) {
  const { code } = job;
  for (let at = indexOf(code, name); at >= 0; at = indexOf(code, name, at + 1)) {
    const after = sliceText(code, at + name.length, at + name.length + CONTEXT_CHARS);
    const before = sliceText(code, at < CONTEXT_CHARS ? 0 : at - CONTEXT_CHARS, at);
    if (match(WORD_BEFORE, before) !== null || match(WORD_AFTER, after) !== null) continue;
    const property = match(PROPERTY_AFTER, after);
    if (property !== null && (property[1] === undefined || hasField(value, property[1]))) return true;
    if (match(UNPACKING_BEFORE, before) !== null) return true;
  }
  return false;
}

/** @param {string} problem */
function refusal(problem) {
  const call = job.isProgram ? '(item, job)' : '(args, console)';
  return new NativeTypeError('the function is called with ' + call + ', so ' + problem);
}

/** @type {(name: string, isArgument: boolean) => TypeError} */
function misplaced(name, isArgument) {
  const pattern = isArgument && job.isProgram ? '(item, { args: { ' + name + ' } })' : '({ ' + name + ' })';
  return refusal('its parameter ' + name + ' would not get the ' + (isArgument ? 'argument ' : 'field ') + name + '; write ' + pattern);
}

/** Catches what no name reveals: the job is never a number or a string. @returns {never} */
export function refuseAsValue() {
  throw refusal('its second parameter is the job, which is no number or string; the arguments are in job.args');
}

/**
 * Throws if a parameter is named after a value that it would not get.
 * @param {Function} given
 * @param {unknown} first The value of its first parameter.
 * @param {unknown} second
 * @param {unknown} args
 */
export function checkParameters(given, first, second, args) {
  if (doubted.job !== job) {
    if (given.length > 2) throw refusal('its third parameter would get nothing; take values from those two');
    const found = match(FIRST_PARAMETERS, sourceOfFunction(given));
    const unusual = (name = '_') => (match(USUAL_NAME, name) === null ? name : '');
    doubted = { job, first: unusual(found?.[1] ?? found?.[2]), second: unusual(found?.[3]), hasDefault: found?.[4] !== undefined };
  }
  let name = doubted.first;
  if (name !== '' && (hasField(args, name) || hasField(first, name))) {
    if (first === undefined || !isUsedAs(name, first)) throw misplaced(name, hasField(args, name));
    doubted.first = '';
  }
  name = doubted.second;
  if (name !== '' && (hasField(args, name) || hasField(first, name) || doubted.hasDefault)) {
    if (!isUsedAs(name, second)) throw misplaced(name, !hasField(first, name) || hasField(args, name));
    doubted.second = '';
  }
}
