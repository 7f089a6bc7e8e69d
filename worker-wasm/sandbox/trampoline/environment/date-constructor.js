// @ts-check
// The replacement of `Date` and of built-in methods, for the job's time zone, locale and clock.
//
// The replacements are ordinary functions, because engines cannot optimise a call through a proxy.

/**
 * The conversions from local time to an instant, in milliseconds since the epoch.
 * @typedef {{ parse: (text: string) => number, instantOf: (local: number) => number, ofFields: (fields: any) => number }} LocalTime
 */

export const NativeDate = Date;
/** Throws for anything but a date. @type {(date: unknown) => number} */
export const timeOfDate = Function.prototype.call.bind(Date.prototype.getTime);
// The method of dates is generic: with the hint `number`, it tries `valueOf` and then `toString`.
const ordinaryToPrimitive = Date.prototype[Symbol.toPrimitive];

/**
 * Replaces methods with those of an object literal, which are no constructors. Each keeps the name and the length of
 * the built-in one.
 * @type {(owner: any, methods: Record<string, Function>) => void}
 */
export function replaceMethods(owner, methods) {
  for (const [name, method] of Object.entries(methods)) {
    owner[name] = Object.defineProperty(method, 'length', { value: owner[name].length });
  }
}

/** The standard's ToPrimitive of an object without a hint, except that a date gives its time. @type {(value: any) => any} */
function primitiveOrTime(value) {
  if (value === null) return value;
  try {
    return timeOfDate(value);
  } catch {
    // It is another kind of object.
  }
  const convert = value[Symbol.toPrimitive];
  const primitive = convert === undefined || convert === null
    ? Reflect.apply(ordinaryToPrimitive, value, ['number'])
    : Reflect.apply(convert, value, ['default']);
  if (Object(primitive) === primitive) throw new TypeError('Cannot convert object to primitive value');
  return primitive;
}

/**
 * Must be called before any job code runs, and after the methods of `Date` have been replaced.
 * @param {LocalTime | null} localTime `null` if the device is in the job's time zone
 * @param {(() => number) | null} clock `null` for the real time
 */
export function replaceDateConstructor(localTime, clock) {
  const { apply, construct } = Reflect;
  const { toString } = NativeDate.prototype;
  const { now } = NativeDate;

  /** @param {unknown} first */
  function constructDate(first) {
    if (new.target === undefined) return apply(toString, new NativeDate((clock ?? now)()), []);
    const target = new.target === constructDate ? NativeDate : new.target;
    if (arguments.length === 0 && clock !== null) return construct(NativeDate, [clock()], target);
    if (arguments.length === 0 || localTime === null) return construct(NativeDate, arguments, target);
    if (arguments.length > 1) return construct(NativeDate, [localTime.ofFields(arguments)], target);
    const value = typeof first === 'object' || typeof first === 'function' ? primitiveOrTime(first) : first;
    return construct(NativeDate, [typeof value === 'string' ? localTime.parse(value) : value], target);
  }
  constructDate.prototype = NativeDate.prototype;

  // A bound function reads as native code, which some libraries check.
  const replacement = Object.defineProperties(constructDate.bind(undefined), Object.getOwnPropertyDescriptors(NativeDate));
  globalThis.Date = NativeDate.prototype.constructor = /** @type {any} */ (replacement);
}
