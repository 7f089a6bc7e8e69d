// @ts-check
// The program of a discovery run, which discovery.rs completes. It ends at the first request for a file that the job
// lacks, since some libraries would wait for ever.

/**
 * @param {() => Promise<Function>} load Imports the user's function.
 * @param {string[]} absent Addresses that are known to have no file.
 * @returns {(item: unknown, job: unknown) => Promise<object>}
 */
export const discover = (load, absent) => async (item, job) => {
  /** @type {() => [address: string, isFound: boolean][]} */
  const requests = /** @type {any} */ (globalThis).$mport.requests;
  const lacksFile = new Promise((resolve) => {
    setInterval(() => requests().some(([address, isFound]) => !isFound && !absent.includes(address)) && resolve(false), 50);
  });
  const run = async () => {
    const value = await (await load())(item, job);
    if (typeof value?.next === 'function') while (!(await value.next()).done);
    return true;
  };
  const hasSucceeded = await Promise.race([run().catch(() => false), lacksFile]);
  return { hasSucceeded, requests: requests() };
};
