/** Integers above 2^53 in JSON. They are usually ids, of which a number cannot hold every digit. */

const SIXTEEN_DIGITS = /(?:^|[^\d."])\d{16}/;
const TOKEN = /\\.|"|-?\d[\d.eE+-]*/g;

function replaceLongIntegers(json: string, replace: (digits: string) => string): string {
  if (!SIXTEEN_DIGITS.test(json)) return json;
  let isInString = false;
  return json.replace(TOKEN, (token) => {
    if (token === '"') isInString = !isInString;
    const isLong = !isInString && /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token));
    return isLong ? replace(token) : token;
  });
}

/** Turns the integers that parsing would change into strings. Any number that JavaScript has written stays one. */
export function quoteLongIntegers(json: string): string {
  return replaceLongIntegers(json, (digits) => (String(Number(digits)) === digits ? digits : `"${digits}"`));
}

/** Writes large numbers with an exponent, because a device gives a long integer to a program as a string. */
export function markLargeNumbers(json: string): string {
  return replaceLongIntegers(json, (digits) => Number(digits).toExponential());
}
