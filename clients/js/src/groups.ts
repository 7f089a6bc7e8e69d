/** The options that restrict a job to a device group, or hide it from other keys. */

import { ClusterError } from './errors.ts';
import type { Http } from './http.ts';
import type { AccessOptions, JobOptions } from './jobs.ts';

const NAMES = ['group', 'verifyOn', 'private', 'requires'];
const SIMILAR = /^(gr[ou]{1,2}ps?|.*group.*|verify_?on|privat)$/i;

/** The groups that each server has confirmed. */
const confirmed = new WeakMap<Http, ReadonlySet<string>>();

/** Combines the restrictions of a client and of one call. Neither `undefined` nor other requirements lift a group. */
export function restrictions(common: JobOptions, own: JobOptions): AccessOptions {
  for (const name of Object.keys(own)) {
    if (SIMILAR.test(name) && !NAMES.includes(name)) throw new TypeError(`There is no option ${name}: use group, verifyOn or private`);
  }
  const required = own.requires?.group;
  if (own.group !== undefined && required !== undefined && own.group !== required) {
    throw new TypeError(`group '${own.group}' contradicts requires.group '${required}': give only one`);
  }
  const all = {
    group: own.group ?? required ?? common.group,
    verifyOn: own.verifyOn ?? common.verifyOn,
    private: own.private ?? common.private,
  };
  return Object.fromEntries(Object.entries(all).filter(([, value]) => value !== undefined));
}

/** Moves `group` into `requires`, where the API expects it. */
export function withRequiredGroup({ group, ...fields }: JobOptions): JobOptions {
  return group === undefined ? fields : { ...fields, requires: { ...fields.requires, group } };
}

/** Throws unless the server has the groups. Call this before any upload. */
export async function confirmGroups(http: Http, options: AccessOptions, signal?: AbortSignal): Promise<void> {
  const names = [options.group, options.verifyOn].filter((it) => it !== undefined);
  if (names.length === 0) return;
  if (confirmed.has(http) && names.every((it) => confirmed.get(http)?.has(it))) return;
  const { groups } = (await http.request({ method: 'GET', path: '/api/groups', signal })) as { groups: { name: string }[] };
  const known = groups.map((it) => it.name);
  confirmed.set(http, new Set(known));
  const unknown = names.find((it) => !known.includes(it));
  if (unknown === undefined) return;
  throw new ClusterError(
    `There is no group '${unknown}', or all its invites are revoked. This server has: ${known.slice(0, 10).join(', ') || 'none'}. ` +
      `An admin creates one with \`cluster invite --group ${unknown}\`.`,
  );
}
