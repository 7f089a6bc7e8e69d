// @ts-check
// An image of all objects that job code can reach from its globals, so that each item of a command starts with the same.
//
// A worker cannot create a realm, and a new executor for each item would take longer than most scripts. The rule of
// `boundary/primordials.js` applies.

import {
  apply, defineProperty, deleteProperty, G, getOwnPropertyDescriptor, getPrototypeOf, ObjectPrototype, ownKeys, uncurry,
} from '../boundary/api.js';

/**
 * @typedef {object} ObjectImage
 * @property {object} object
 * @property {object | null} prototype
 * @property {boolean} isOpen Whether it takes new properties.
 * @property {ArrayLike<PropertyKey>} names
 * @property {Record<PropertyKey, PropertyDescriptor>} descriptors
 * @property {ObjectImage | null} next
 */

const { is: isSameValue, isExtensible } = Object;
const { setPrototypeOf } = Reflect;
const NativeWeakSet = WeakSet;
const [hasMember, addMember] = [WeakSet.prototype.has, WeakSet.prototype.add].map(uncurry);

/** Returns objects that only a call or syntax yields, for their prototypes. */
function unnamedObjects() {
  const iterators = [[], '', new Map(), new Set()].map((it) => it[Symbol.iterator]());
  const functions = [async () => {}, function* () {}, async function* () {}];
  // Older browsers lack these two.
  const [drop, wrap] = [Reflect.get(iterators[0], 'drop'), Reflect.get(Reflect.get(G, 'Iterator') ?? {}, 'from')];
  const helpers = [drop?.call(iterators[0], 0), wrap?.({ next() {} })];
  return [...iterators, ...functions, ...helpers, ''.matchAll(/^/g), crypto.subtle];
}

const UNNAMED = unnamedObjects();

/** @type {(object: object) => ObjectImage} */
function imageOf(object) {
  const names = ownKeys(object);
  /** @type {any} */
  const descriptors = { __proto__: null };
  for (let i = 0; i < names.length; i += 1) {
    descriptors[names[i]] = getOwnPropertyDescriptor(object, names[i]);
    setPrototypeOf(descriptors[names[i]], null);
  }
  return { object, prototype: getPrototypeOf(object), isOpen: isExtensible(object), names, descriptors, next: null };
}

/** @type {(one: PropertyDescriptor | undefined, other: PropertyDescriptor) => boolean} */
const isSameProperty = (one, other) => one !== undefined && isSameValue(one.value, other.value) && one.get === other.get && one.set === other.set
  && one.writable === other.writable && one.enumerable === other.enumerable && one.configurable === other.configurable;

/** @type {(image: ObjectImage) => boolean} Returns false if job code has made a change permanent. */
function restoreObject({ object, prototype, isOpen, names, descriptors }) {
  if (isExtensible(object) !== isOpen || (getPrototypeOf(object) !== prototype && !setPrototypeOf(object, prototype))) return false;
  const present = ownKeys(object);
  for (let i = 0; i < present.length; i += 1) {
    if (descriptors[present[i]] === undefined && !deleteProperty(object, present[i])) return false;
  }
  for (let i = 0; i < names.length; i += 1) {
    const kept = descriptors[names[i]];
    if (!isSameProperty(getOwnPropertyDescriptor(object, names[i]), kept) && !defineProperty(object, names[i], kept)) return false;
  }
  return true;
}

/**
 * Takes an image. Returns the function that restores it, whose result says whether that was possible.
 * @param {object} skipped A frozen object whose size would make each restoration slow.
 */
export function keepRealm(skipped) {
  const seen = new NativeWeakSet();
  // It comes first, because descriptors inherit from it.
  const first = imageOf(ObjectPrototype);
  let last = first;
  /** @param {any} value */
  const add = (value) => {
    if ((typeof value !== 'object' && typeof value !== 'function') || value === null || hasMember(seen, value)) return;
    addMember(seen, value);
    last = last.next = imageOf(value);
  };
  addMember(seen, ObjectPrototype);
  addMember(seen, skipped);
  add(G);
  for (let i = 0; i < UNNAMED.length; i += 1) add(UNNAMED[i]);

  /** @typedef {{ get: Function, set: Function | undefined, value: unknown, next: Accessor | null }} Accessor */
  /** @type {Accessor | null} The globals that keep their values elsewhere, such as `crypto` and `onerror`. */
  let accessors = null;
  for (let owner = /** @type {object | null} */ (G); owner !== null && owner !== ObjectPrototype; owner = getPrototypeOf(owner)) {
    const { names, descriptors } = imageOf(owner);
    for (let i = 0; i < names.length; i += 1) {
      const { get, set } = descriptors[names[i]];
      if (get === undefined) continue;
      accessors = { get, set, value: apply(get, G, []), next: accessors };
      add(accessors.value);
    }
  }
  for (let image = /** @type {ObjectImage | null} */ (first); image !== null; image = image.next) {
    add(image.prototype);
    for (let i = 0; i < image.names.length; i += 1) {
      const { value, get, set } = image.descriptors[image.names[i]];
      add(value);
      add(get);
      add(set);
    }
  }

  return () => {
    for (let image = /** @type {ObjectImage | null} */ (first); image !== null; image = image.next) {
      if (!restoreObject(image)) return false;
    }
    for (let it = accessors; it !== null; it = it.next) {
      if (it.set !== undefined && !isSameValue(apply(it.get, G, []), it.value)) apply(it.set, G, [it.value]);
    }
    return true;
  };
}
