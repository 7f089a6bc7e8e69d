// @ts-check
// The one account of the device's daily traffic. The page builder puts it in front of `worker-runtime.js`.
//
// A transfer first reserves all its bytes, and then pays for them shortly before they move. So the stored count covers whatever has
// moved, however the page ends. Reservations are not stored, and are revoked when they no longer fit.

/** A smaller change of the count is not stored by itself. */
const STORE_STEP_BYTES = 16000;
/** Running transfers may exceed the limit by this much, so that messages and headers do not end one that has only just fitted. */
const SLACK_BYTES = 200000;
/** The estimated size of the headers of a request and its response. */
const REQUEST_BYTES = 1000;

/**
 * @param {number} day counted from 1970, in local time
 * @returns the bytes that this page has charged, the part of them that it has stored, and those of other pages
 */
const newCount = (day) => ({ day, own: 0, stored: 0, others: 0 });

const account = { count: newCount(0), limit: Infinity, pendingStores: 0 };
/** In the order in which they were made. @type {Set<Reservation>} */
const reservations = new Set();

const dataUsed = () => account.count.own + account.count.others;

/** The bytes that are neither used nor reserved. Negative if the limit is overrun. */
function dataLeft() {
  if (account.limit === Infinity) return Infinity;
  return [...reservations].reduce((left, it) => left - it.bytes, account.limit - dataUsed());
}

/**
 * @param {number} day a change resets the count
 * @param {number} limit in bytes; `Infinity` for none
 */
function setDataLimit(day, limit) {
  account.limit = limit;
  if (day !== account.count.day) {
    account.count = newCount(day);
    storeCharges();
  }
  revokeExcess();
}

/** Resolves once the page has stored the charges so far. That also brings the charges of the device's other pages. */
async function storeCharges() {
  const { count } = account;
  const { day, own, stored } = count;
  count.stored = own;
  account.pendingStores++;
  const total = await /** @type {any} */ (globalThis).storeTraffic(day, own - stored);
  account.pendingStores--;
  count.others = Math.max(count.others, total - own);
  chargeData(0);
}

/** @param {number} bytes negative for a refund */
function chargeData(bytes) {
  const { count } = account;
  count.own += bytes;
  if (account.pendingStores === 0 && Math.abs(count.own - count.stored) >= STORE_STEP_BYTES) storeCharges();
  revokeExcess();
}

/** Pays for a try to connect, and for the page's admission check after a failed one. */
function chargeConnection() {
  if (navigator.onLine) chargeData(2 * REQUEST_BYTES);
  storeCharges();
}

/** Ends the latest transfers until the others fit. One that has paid for all its bytes is the last to go. */
function revokeExcess() {
  while (reservations.size > 0 && dataLeft() < -SLACK_BYTES) {
    const latestFirst = [...reservations].reverse();
    (latestFirst.find((it) => it.bytes > 0) ?? latestFirst[0]).revoke();
  }
}

/** The bytes that one transfer may still move. */
class Reservation {
  constructor() {
    this.bytes = 0;
    this.control = new AbortController();
    /** Aborted once the transfer no longer fits into the limit. */
    this.signal = this.control.signal;
  }

  /**
   * Sets the reservation to `bytes`. Throws an error named `OverDataLimit` if they do not fit, or if it was revoked.
   * @param {number} bytes
   */
  require(bytes) {
    if (bytes > this.bytes && bytes - this.bytes > dataLeft()) this.revoke();
    if (this.signal.aborted) throw new DOMException('The daily data limit is reached.', 'OverDataLimit');
    this.bytes = bytes;
    reservations.add(this);
  }

  /** @param {number} bytes that are about to move, reserved or not; negative for those that have not moved after all */
  spend(bytes) {
    this.bytes = Math.max(0, this.bytes - bytes);
    chargeData(bytes);
  }

  /**
   * Pays for a request, and resolves once that is stored.
   * @param {number} bodyBytes
   */
  prepay(bodyBytes) {
    this.spend(bodyBytes);
    chargeData(REQUEST_BYTES);
    return storeCharges();
  }

  release() {
    reservations.delete(this);
  }

  revoke() {
    this.release();
    this.control.abort();
  }
}

Object.assign(globalThis, { setDataLimit, dataUsed, dataLeft, chargeData, chargeConnection, Reservation, REQUEST_BYTES });
