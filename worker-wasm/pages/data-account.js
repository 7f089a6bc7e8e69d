// @ts-check
// The one account of the device's daily traffic. Every transfer asks it first, and is charged to it. The tabs of a device tell
// each other what they spend and reserve. The page builder puts it in front of `worker-runtime.js`.

/** With a limit, other tabs hear at once of this many bytes. Anything else they hear within `REPORT_MS`. */
const REPORT_BYTES = 32000;
const REPORT_MS = 1000;
/** A connected tab sends a heartbeat every 15 s, so one that reports nothing for this long has gone. */
const TAB_GONE_MS = 60000;
/** The time in which a reservation that another tab has made at the same moment becomes known. */
const SETTLE_MS = 100;
const SETTLE_TRIES = 3;

/** @typedef {{ tab: number, day: number, spent: number, reserved: number }} AccountReport */

/** `day` counts from 1970, in local time. */
const account = { tab: Math.random(), day: 0, limit: Infinity, used: 0, reserved: 0, unreported: 0, isReportDue: false };
/** @type {Map<number, { reserved: number, seenAt: number }>} */
const otherTabs = new Map();

// Safari has had it since 15.4.
const Channel = /** @type {any} */ (globalThis).BroadcastChannel;
const accountChannel = Channel && new Channel('data-account');
accountChannel?.addEventListener('message', (/** @type {{ data: AccountReport }} */ { data }) => {
  const isNew = !otherTabs.has(data.tab);
  otherTabs.set(data.tab, { reserved: data.reserved, seenAt: Date.now() });
  if (data.day > account.day) setDataLimit(data.day, account.limit);
  if (data.day === account.day) account.used += data.spent;
  if (isNew) reportAccount();
});

function reportAccount() {
  const { tab, day, unreported, reserved } = account;
  accountChannel?.postMessage({ tab, day, spent: unreported, reserved });
  account.unreported = 0;
}

function workingTabs() {
  for (const [tab, { seenAt }] of otherTabs) if (Date.now() - seenAt > TAB_GONE_MS) otherTabs.delete(tab);
  return [...otherTabs.values()];
}

/** @param {number} ms */
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/**
 * @param {number} day a change resets the count
 * @param {number} limit in bytes; `Infinity` for none
 */
function setDataLimit(day, limit) {
  if (day !== account.day) Object.assign(account, { day, used: 0, unreported: 0 });
  account.limit = limit;
}

/** @param {number} bytes that the device had used today when this runtime started */
function restoreData(bytes) {
  account.used += bytes;
}

const dataUsed = () => account.used;

/** The bytes that are neither used nor reserved. Negative if the limit is overrun. */
function dataLeft() {
  if (account.limit === Infinity) return Infinity;
  return workingTabs().reduce((left, tab) => left - tab.reserved, account.limit - account.used - account.reserved);
}

/** The bytes that this tab may send without a reservation, while every other tab does the same. */
const dataShare = () => dataLeft() / (otherTabs.size + 1);

/** @param {number} bytes */
function chargeData(bytes) {
  account.used += bytes;
  account.unreported += bytes;
  if (account.limit < Infinity && account.unreported >= REPORT_BYTES) return reportAccount();
  if (account.isReportDue) return;
  account.isReportDue = true;
  sleep(REPORT_MS).then(() => {
    account.isReportDue = false;
    reportAccount();
  });
}

/** The bytes that one transfer may still move. */
class Reservation {
  constructor() {
    this.bytes = 0;
  }

  /**
   * Sets the reservation to `bytes`. Throws an error named `OverDataLimit` if they do not fit.
   * @param {number} bytes
   */
  async require(bytes) {
    for (let tries = 1; ; tries++) {
      const isGrowing = bytes > this.bytes;
      this.set(bytes);
      const isContended = isGrowing && bytes > REPORT_BYTES && account.limit < Infinity && workingTabs().length > 0;
      if (isContended) await sleep(SETTLE_MS);
      // A limit that was lowered meanwhile also ends a transfer that has its reservation.
      if (dataLeft() >= 0 || (!isGrowing && account.used + bytes <= account.limit)) return;
      this.set(0);
      if (!isContended || tries === SETTLE_TRIES) throw new DOMException('The daily data limit is reached.', 'OverDataLimit');
      await sleep(Math.random() * 4 * SETTLE_MS);
    }
  }

  /** @param {number} bytes that have moved, reserved or not */
  spend(bytes) {
    const covered = Math.min(bytes, this.bytes);
    this.bytes -= covered;
    account.reserved -= covered;
    chargeData(bytes);
  }

  /** @param {number} bytes */
  set(bytes) {
    if (bytes === this.bytes) return;
    account.reserved += bytes - this.bytes;
    this.bytes = bytes;
    if (account.limit < Infinity) reportAccount();
  }
}

/** The estimated size of the headers of a request and its response. */
const REQUEST_BYTES = 1000;
/** The largest socket buffer of common systems. */
const MAX_IN_FLIGHT_BYTES = 4e6;

/**
 * Estimates the bytes that a broken connection has carried beyond those that `arrived`. Browsers do not tell. TCP has no
 * more in flight than it has delivered, or than fits into its buffer.
 * @param {number} arrived
 * @param {number} size of the whole body
 */
const lostInFlight = (arrived, size) => Math.max(0, Math.min(arrived, MAX_IN_FLIGHT_BYTES, size - arrived));

Object.assign(globalThis, { setDataLimit, restoreData, dataUsed, dataLeft, dataShare, chargeData, Reservation, REQUEST_BYTES, lostInFlight });
