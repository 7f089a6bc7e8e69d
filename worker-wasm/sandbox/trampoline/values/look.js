// How values look on a console: like JSON, and what JSON has no form for like itself.

import {
  eachOfMap, eachOfSet, isArray, keys, kindOf, listLength, sliceText, stringify, textOf,
} from '../boundary/api.js';
import { placeOf } from './errors.js';
import { sourceOfError } from './source-positions.js';
import { excerpt } from './text.js';

let look = ''; // per value
let mostLook = 0; // per value
// The objects around the value that is looked at.
let around = null; // per value
let level = 0; // per value

function add(text) {
  look += text;
  // Nobody sees what comes after it. A shorter look has not thrown this.
  if (look.length >= mostLook) throw null;
}

function lookAt(holder, name) {
  const outer = level;
  try {
    lookAtValue(holder[name]);
  } catch (thrown) {
    if (look.length >= mostLook) throw thrown;
    level = outer;
    add('(unprintable)');
  }
}

function lookAtValue(value) {
  switch (typeof value) {
    case 'string': return add(stringify(sliceText(value, 0, mostLook)));
    case 'bigint': return add(value + 'n');
    case 'function': return add('[function ' + value.name + ']');
    case 'object': return value === null ? add('null') : lookInto(value);
    default: return add(value === 0 && 1 / value < 0 ? '-0' : textOf(value));
  }
}

function lookAtAll(list, length) {
  add('[');
  for (let i = 0; i < length; i += 1) {
    if (i > 0) add(',');
    lookAt(list, i);
  }
  add(']');
}

function lookInto(object) {
  for (let i = 0; i < level; i += 1) {
    if (around[i] === object) return add('[circular]');
  }
  around[level] = object;
  level += 1;
  const kind = sliceText(kindOf(object), 8, -1);
  if (kind === 'Error' || kind === 'DOMException') add(describe(object) + placeOf(object));
  else if (kind === 'RegExp') add(textOf(object));
  else if (isArray(object)) lookAtAll(object, object.length);
  else if (typeof object.toJSON === 'function') lookAtValue(object.toJSON());
  else if (kind === 'Map' || kind === 'Set') {
    add(kind + ' {');
    let isFirst = true;
    (kind === 'Map' ? eachOfMap : eachOfSet)(object, (value, key) => {
      if (!isFirst) add(',');
      isFirst = false;
      lookAtValue(key);
      if (kind === 'Set') return;
      add(' => ');
      lookAtValue(value);
    });
    add('}');
  } else if (sliceText(kind, -5) === 'Array') {
    add(kind + ' ');
    lookAtAll(object, listLength(object));
  } else {
    const members = keys(object);
    add(kind === 'Object' ? '{' : kind + ' {');
    for (let i = 0; i < members.length; i += 1) {
      add((i > 0 ? ',' : '') + stringify(members[i]) + ':');
      lookAt(object, members[i]);
    }
    add('}');
  }
  level -= 1;
}

// The first `most` characters of how `value` looks. What it does when it is looked at may look at others.
export function looked(value, most) {
  const outer = [look, mostLook, around, level];
  look = '';
  mostLook = most;
  around = { __proto__: null };
  level = 0;
  try {
    lookAt({ __proto__: null, value }, 'value');
  } catch {
    // There is more than enough.
  }
  const text = look;
  look = outer[0];
  mostLook = outer[1];
  around = outer[2];
  level = outer[3];
  return text;
}

export const MAX_PREVIEW = 1024;

export function describe(thrown) {
  try {
    if (typeof thrown !== 'object' || thrown === null) return textOf(thrown);
    if (!('message' in thrown)) return excerpt(looked(thrown, MAX_PREVIEW + 1), MAX_PREVIEW);
    const { name, message, cause } = thrown;
    const text = (typeof name === 'string' ? name + ': ' + message : textOf(message)) + sourceOfError(thrown);
    return cause === undefined ? text : text + ' (caused by ' + describe(cause) + ')';
  } catch {
    return 'unprintable error';
  }
}
