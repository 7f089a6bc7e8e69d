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
const OWNER_BEFORE = /[\w$.]$/;
const WORD_AFTER = /^[\w$]/;
// Captures the pattern in `{ seed = 42 } = job`, from the text before the name.
const PATTERN_BEFORE = /\{((?:[^{}]|\{[^{}]*\})*\})\s*=\s*$/;
// Captures the property in `job.seed ?? 42`, from the text after the name, and then any number or constant as its default.
const DEFAULT_AFTER = /^\??\.([\w$]+)(?:\s*(?:\?\?|\|\|)\s*(-?\d[\w.]*|[A-Z_]+\b))?/;
const NEUTRAL_NUMBER = /^[01]$/;
/** The characters around a name that the patterns above look at. */
const CONTEXT_CHARS = 300;
// Captures a parameter without parentheses, or else ends after the opening one.
const LIST_START = /^(?:async\s+)?([\w$]+)\s*=>|^[^(]*\(/;
// Captures a comment, an opening bracket or a closing one. Otherwise it matches a string or one character.
const LIST_TOKEN = /^(?:(\/\/.*|\/\*[^]*?\*\/)|([([{])|([)\]}])|(["'`])(?:\\[^]|(?!\4)[^\\])*\4|[^])/;
const TRIMMED = /\S(?:[^]*\S)?/;
// Captures the name of a parameter or of a pattern's property, and the sign of its default.
const DECLARED_NAME = /^([\w$]+)\s*(?::\s*[\w$]+\s*)?(=)?/;
/** The job's properties that a user's own parameter may be named like, and that always have a value. */
const JOB_NUMBER = /^(?:index|shard|offset|units|seed|attempt|totalShards|totalUnits)$/;

/** @typedef {{ text: string, name: string, hasDefault: boolean, next: ListElement | null }} ListElement */

/**
 * Splits a list of parameters or a pattern, given the source after its opening bracket. The result is a linked list,
 * because job code may have changed the methods of arrays.
 * @param {string} source
 * @returns {ListElement | null}
 */
function elementsOf(source) {
  let written = '';
  let at = 0;
  let hasMore = false;
  for (let depth = 0; !hasMore; ) {
    const token = match(LIST_TOKEN, sliceText(source, at));
    if (token === null || (token[3] !== undefined && depth-- === 0)) break;
    if (token[2] !== undefined) depth++;
    at += token[0].length;
    hasMore = depth === 0 && token[0] === ',';
    if (!hasMore && token[1] === undefined) written += token[0];
  }
  const text = match(TRIMMED, written)?.[0];
  if (text === undefined) return null;
  const declared = match(DECLARED_NAME, text);
  return { text, name: declared?.[1] ?? '', hasDefault: declared?.[2] !== undefined, next: hasMore ? elementsOf(sliceText(source, at)) : null };
}

/** @param {string} source That of a function. */
function parametersOf(source) {
  const start = match(LIST_START, source);
  return start === null ? null : elementsOf(start[1] ?? sliceText(source, start[0].length));
}

/** @type {(parameter: ListElement | null | undefined) => ListElement | null} */
const propertiesOf = (parameter) => (parameter?.text[0] === '{' ? elementsOf(sliceText(parameter.text, 1)) : null);

/**
 * The parameters that may be misunderstood, by name; '' for one that is known to be right.
 * `pattern` has the properties that the second parameter takes apart.
 * @type {{ job: object | null, first: string, second: string, hasDefault: boolean, pattern: ListElement | null }}
 */
let doubted = { job: null, first: '', second: '', hasDefault: false, pattern: null }; // per job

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

/** @type {(list: string, text: string) => string} */
const appended = (list, text) => (list === '' || text === '' ? list + text : list + ', ' + text);

/**
 * Returns the parameters with which a function would get the values that its own are named after.
 * @type {(given: Function, first: unknown, second: unknown, args: unknown) => string}
 */
function signatureFor(given, first, second, args) {
  const list = parametersOf(sourceOfFunction(given));
  let item = '';
  let fields = '';
  let ofJob = '';
  let named = '';
  let wholeJob = '';
  /** @param {ListElement} element */
  const place = ({ name, text }) => {
    if (!job.isProgram || (hasField(first, name) && !hasField(args, name))) fields = appended(fields, text);
    else named = appended(named, text);
  };
  for (let it = list; it !== null; it = it.next) {
    const isTyped = hasField(args, it.name) || hasField(first, it.name);
    if (it.text[0] === '{') {
      for (let property = propertiesOf(it); property !== null; property = property.next) {
        const isOwn = property.hasDefault || hasField(args, property.name);
        if (it === list) fields = appended(fields, property.text);
        else if (hasField(second, property.name) && !(isOwn && match(JOB_NUMBER, property.name) !== null)) ofJob = appended(ofJob, property.text);
        else place(property);
      }
    } else if (it === list && !(isTyped && (first === undefined || !isUsedAs(it.name, first)))) item = it.text;
    else if (it === list?.next && (match(USUAL_NAME, it.name) !== null || isUsedAs(it.name, second))) wholeJob = it.text;
    else place(it);
  }
  if (fields !== '') item = '{ ' + appended(fields, item === '' ? '' : '...' + item) + ' }';
  if (named !== '') ofJob = appended(appended(ofJob, 'args: { ' + named + ' }'), wholeJob === '' ? '' : '...' + wholeJob);
  return '(' + appended(item || 'item', ofJob === '' ? wholeJob : '{ ' + ofJob + ' }') + ')';
}

/** @type {unknown} */
let currentItem; // per shard

/**
 * The prototype of a function's second parameter. It throws if the function asks the job for an argument or a field of
 * the item, as in `options.rate ?? 1`, however the job got there.
 */
export const JOB_PROTOTYPE = new Proxy({}, /** @type {ProxyHandler<any>} */ ({
  __proto__: null,
  get(inherited, name, context) {
    if (typeof name !== 'string' || name in inherited) return inherited[name];
    const isArgument = hasField(getOwnPropertyDescriptor(context, 'args')?.value, name);
    // A program may try both places, as in `job.rate ?? job.args.rate`.
    if (isArgument && indexOf(job.code, '.args.' + name) < 0 && indexOf(job.code, '.args?.' + name) < 0) {
      throw refusal('its second parameter is the job, which has no ' + name + '; write (item, { args }) and read args.' + name);
    }
    if (!isArgument && hasField(currentItem, name)) {
      throw refusal('its second parameter is the job, which has no ' + name + '; take that field from the first, as in item.' + name);
    }
    return undefined;
  },
}));

/**
 * Throws if the job's own number would take the place of a default or of one of `lostArgs`.
 * @type {(name: string, hasDefault: boolean, lostArgs: unknown, signature: () => string) => void}
 */
function checkJobNumber(name, hasDefault, lostArgs, signature) {
  if (!job.isProgram || match(JOB_NUMBER, name) === null) return;
  if (hasDefault) {
    throw refusal("the job's own " + name + ' would replace the default of ' + name + '; remove the default to get that, or write ' + signature());
  }
  if (hasField(lostArgs, name)) throw misplaced(name, true, signature());
}

/**
 * The same for each number that a function's body takes from its second parameter, which is called `name`.
 * @type {(source: string, name: string, lostArgs: unknown) => void}
 */
function checkBody(source, name, lostArgs) {
  /** @type {(text: string) => () => string} */
  const asArgument = (text) => () => '(item, { args: { ' + text + ' } })';
  for (let at = indexOf(source, name); at >= 0; at = indexOf(source, name, at + 1)) {
    const after = sliceText(source, at + name.length, at + name.length + CONTEXT_CHARS);
    const before = sliceText(source, at < CONTEXT_CHARS ? 0 : at - CONTEXT_CHARS, at);
    if (match(OWNER_BEFORE, before) !== null || match(WORD_AFTER, after) !== null) continue;
    const read = match(DEFAULT_AFTER, after);
    if (read !== null) {
      // `job.attempt ?? 1` only guards against a property that might be absent.
      const hasDefault = read[2] !== undefined && !(name === 'job' && match(NEUTRAL_NUMBER, read[2]) !== null);
      checkJobNumber(read[1], hasDefault, lostArgs, asArgument(hasDefault ? read[1] + ' = ' + read[2] : read[1]));
    } else if (match(PROPERTY_AFTER, after) === null) {
      const pattern = match(PATTERN_BEFORE, before);
      for (let it = pattern && elementsOf(pattern[1]); it !== null; it = it.next) checkJobNumber(it.name, it.hasDefault, lostArgs, asArgument(it.text));
    }
  }
}

/** @type {(name: string, isArgument: boolean, signature: string) => TypeError} */
function misplaced(name, isArgument, signature) {
  return refusal('its parameter ' + name + ' would not get the ' + (isArgument ? 'argument ' : 'field ') + name + '; write ' + signature);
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
  currentItem = first;
  if (doubted.job !== job) {
    if (given.length > 2) throw refusal('its third parameter would get nothing; take values from those two');
    const source = sourceOfFunction(given);
    const found = match(FIRST_PARAMETERS, source);
    const parameter = parametersOf(source)?.next;
    const pattern = propertiesOf(parameter);
    // A parameter that is called `args` is the job all the same.
    const lostArgs = indexOf(job.code, parameter?.name === 'args' ? '.args' : 'args') < 0 ? args : null;
    let hasOtherNames = false;
    for (let it = pattern; it !== null; it = it.next) {
      hasOtherNames ||= !hasField(second, it.name);
      checkJobNumber(it.name, it.hasDefault, lostArgs, () => signatureFor(given, first, second, args));
    }
    if (parameter?.name) checkBody(source, parameter.name, lostArgs);
    const unusual = (name = '_') => (match(USUAL_NAME, name) === null ? name : '');
    doubted = { job, first: unusual(found?.[1] ?? found?.[2]), second: unusual(found?.[3]), hasDefault: found?.[4] !== undefined, pattern: hasOtherNames ? pattern : null };
  }
  for (let it = doubted.pattern; it !== null; it = it.next) {
    if (!hasField(second, it.name) && (hasField(args, it.name) || hasField(first, it.name))) {
      throw misplaced(it.name, hasField(args, it.name), signatureFor(given, first, second, args));
    }
  }
  let name = doubted.first;
  if (name !== '' && (hasField(args, name) || hasField(first, name))) {
    if (first === undefined || !isUsedAs(name, first)) throw misplaced(name, hasField(args, name), signatureFor(given, first, second, args));
    doubted.first = '';
  }
  name = doubted.second;
  if (name !== '' && (hasField(args, name) || hasField(first, name) || doubted.hasDefault)) {
    if (!isUsedAs(name, second)) throw misplaced(name, !hasField(first, name) || hasField(args, name), signatureFor(given, first, second, args));
    doubted.second = '';
  }
}
