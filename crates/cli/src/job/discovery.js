// @ts-check
// The program of a discovery run, which discovery.rs completes. It ends at the first request for a file that the job
// lacks, since some libraries would wait for ever.

// The run's software adapter lacks 16-bit floats, and libraries check for them before they ask for such a model.
function claimHalfFloats() {
  const { GPUAdapter } = /** @type {any} */ (globalThis);
  if (GPUAdapter === undefined) return;
  const { prototype } = GPUAdapter;
  const { requestDevice } = prototype;
  const featuresOf = /** @type {() => Set<string>} */ (Object.getOwnPropertyDescriptor(prototype, 'features')?.get);
  Object.defineProperty(prototype, 'features', {
    get() {
      return new Set([...featuresOf.call(this), 'shader-f16']);
    },
  });
  prototype.requestDevice = function (/** @type {{ requiredFeatures?: string[] }} */ options = {}) {
    const requiredFeatures = [...options.requiredFeatures ?? []].filter((name) => featuresOf.call(this).has(name));
    return requestDevice.call(this, { ...options, requiredFeatures });
  };
}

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
    claimHalfFloats();
    const value = await (await load())(item, job);
    if (typeof value?.next === 'function') while (!(await value.next()).done);
    return true;
  };
  const hasSucceeded = await Promise.race([run().catch(() => false), lacksFile]);
  return { hasSucceeded, requests: requests() };
};
