/** Refuses what the server or the devices are certain to refuse, before it is read or uploaded. */

import { ClusterError } from './errors.ts';
import type { Http } from './http.ts';

/** Input up to this size is sent sooner than the server is asked for its limits. */
const QUICKLY_SENT_BYTES = 16 << 20;
/** The server's limit on a JavaScript or Python program. */
const MAX_PROGRAM_BYTES = 4 << 20;
/** The share of common letter pairs from which a city counts as a typo of another. */
const MIN_SIMILARITY = 0.65;

const LIMITS = {
  file: ['maxFileBytes', 'the limit for a file', "split it, or raise the server's UPLOAD_MAX_BYTES"],
  dataset: ['maxStorageBytes', "the server's whole storage quota", "split it, or raise the server's STORAGE_MAX_BYTES"],
} as const;

/** Throws if the server does not take this many bytes. */
export async function checkSize(http: Http, kind: keyof typeof LIMITS, name: string, bytes: number, signal?: AbortSignal): Promise<void> {
  if (bytes <= QUICKLY_SENT_BYTES) return;
  const [field, limit, remedy] = LIMITS[kind];
  const most = (await http.config(signal))[field];
  if (bytes > most) {
    throw new ClusterError(`${name} has ${grouped(bytes)} bytes, and ${limit} is ${grouped(most)}: ${remedy}`, { status: 413 });
  }
}

export function checkProgramSize(bytes: number): void {
  if (bytes <= MAX_PROGRAM_BYTES) return;
  const problem = `The program has ${grouped(bytes)} bytes, and the limit is ${grouped(MAX_PROGRAM_BYTES)}`;
  throw new ClusterError(`${problem}: pass large data as files`, { status: 400 });
}

const grouped = (number: number): string => number.toLocaleString('en');

/** Throws if this engine does not know the time zone, and names the nearest that it knows. */
export function checkTimeZone(timeZone: string | undefined): void {
  if (timeZone === undefined) return;
  try {
    new Intl.DateTimeFormat('en', { timeZone }).format(0);
  } catch {
    const nearest = nearestZone(timeZone);
    const advice = nearest === undefined ? 'use an IANA name, such as Europe/Berlin' : `did you mean ${nearest}?`;
    throw new RangeError(`There is no time zone '${timeZone}'; ${advice}`);
  }
}

function nearestZone(typed: string): string | undefined {
  const [, sign, hours] = /^(?:UTC|GMT)([+-])0?([1-9]|1[0-2])(?::00)?$/i.exec(typed) ?? [];
  // These names have the opposite sign.
  if (hours !== undefined) return `Etc/GMT${sign === '+' ? '-' : '+'}${hours}`;
  const own = letterPairs(typed);
  let best: { zone?: string; similarity: number } = { similarity: MIN_SIMILARITY };
  for (const zone of Intl.supportedValuesOf('timeZone')) {
    const other = letterPairs(zone);
    const similarity = (2 * [...own].filter((pair) => other.has(pair)).length) / (own.size + other.size);
    if (similarity > best.similarity) best = { zone, similarity };
  }
  return best.zone;
}

/** Returns the pairs of adjacent letters in a zone's city, including its two ends. */
function letterPairs(zone: string): Set<string> {
  const city = `^${zone.slice(zone.lastIndexOf('/') + 1).toLowerCase().replaceAll(' ', '_')}$`;
  return new Set(Array.from({ length: city.length - 1 }, (_, at) => city.slice(at, at + 2)));
}
