// @ts-check
// The job that this executor has loaded.

/**
 * The load message of `src/runtime/sandbox.rs`, and what `shards/load.js` derives from it.
 * @typedef {object} Job
 * @property {string} code
 * @property {string} args As JSON.
 * @property {string | null} parentJobId `null` for a single run.
 * @property {number} totalShards
 * @property {number} totalUnits
 * @property {number} seed
 * @property {boolean} isSeeded
 * @property {boolean} isSeededByItem
 * @property {boolean} hidesTime
 * @property {number} budget The bytes that a result's envelope may take.
 * @property {number} maxOutput The bytes that a result may upload.
 * @property {boolean} isProgram Otherwise it came from `run-js`.
 * @property {boolean} reportsReady Whether the runtime waits for a report that the job is loaded.
 * @property {boolean} isLive Whether the runtime takes reports of a running shard.
 * @property {string} fileList
 * @property {any[]} files Names and contents, alternating.
 * @property {string[]} hashes
 * @property {boolean} keepsFiles Whether its files are those of the previous job, and were not sent again.
 * @property {object} filesByName Derived: the files as job code gets them.
 * @property {boolean} isForeign Derived: whether it is in another language than JavaScript.
 * @property {boolean} mayStray Derived: whether it runs as a whole, and may have promises that nobody awaits.
 * @property {{ timeZone: string | undefined, locale: string }} region Derived.
 */

/** `null` until the first job arrives. @type {Job} */
export let job = /** @type {any} */ (null); // per job

/** @param {Job} next */
export function setJob(next) {
  job = next;
}
