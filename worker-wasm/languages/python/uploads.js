// @ts-check
// Uploaded wheels stay out of early imports until those look for something of theirs. A snapshot's key covers only the
// uploads that have taken part, so the snapshot also serves jobs whose other uploads differ.

/** What `early.py` looks for when code lists site-packages. */
const WHOLE_DIRECTORY = '/';

/** @type {(path: string) => string} */
const topOf = (path) => path.split('/', 1)[0];

/** The paths of a wheel's files below site-packages. @param {Wheel} wheel */
const sitePathsOf = ({ members }) => members.filter((it) => !it.isData).map((it) => it.path);

/**
 * Whether a wheel can affect early imports only if they look for it: it shares no directory with another wheel, runs no
 * code at the start, and has no files outside site-packages except manual pages.
 * @param {Wheel} wheel
 * @param {Map<Wheel, Set<string>>} tops the entries that each wheel adds to site-packages
 */
function isPassive(wheel, tops) {
  const taken = [new Set(['', '.', '..']), ...[...tops].flatMap(([other, entries]) => (other === wheel ? [] : [entries]))];
  const isShared = [...(tops.get(wheel) ?? [])].some((top) => taken.some((entries) => entries.has(top)));
  return !isShared && wheel.members.every(({ path, isData }) => (isData ? path.startsWith('share/man/') : !path.endsWith('.pth')));
}

/**
 * Takes the passive uploads out of `wheels`. Returns a function that puts back those that offer a name, and tells whether
 * there were any. A name is one of `suppliedNames`, an entry of site-packages, `WHOLE_DIRECTORY` or a wheel's file name.
 *
 * The code of one upload may call that function, and may have replaced every built-in. It must not copy another upload
 * into a snapshot whose key lacks that one. So only closures hold a deferred wheel, and `report` precedes every use of it.
 * @param {Wheels} wheels
 * @param {(fileName: string) => void} report
 * @returns {(name: string) => boolean}
 */
function deferUploads(wheels, report) {
  if (wheels.uploadNames.length === 0) return () => false;
  const tops = new Map([...wheels.all.values()].map((wheel) => [wheel, new Set(sitePathsOf(wheel).map(topOf))]));
  /** @type {Record<string, (() => boolean) | undefined>} */
  const admitters = Object.create(null);
  for (const [fileName, wheel] of wheels.takeUploads()) {
    let isDeferred = true;
    const admit = () => {
      if (!isDeferred) return false;
      report(fileName);
      isDeferred = false;
      wheels.add(fileName, wheel);
      return true;
    };
    if (!isPassive(wheel, tops)) admit();
    for (const name of new Set([fileName, WHOLE_DIRECTORY, ...(tops.get(wheel) ?? []), ...suppliedNames(sitePathsOf(wheel))])) {
      const admitEarlier = admitters[name];
      admitters[name] = () => {
        const hasEarlier = admitEarlier?.() ?? false;
        return admit() || hasEarlier;
      };
    }
  }
  return (name) => {
    const admit = admitters[name];
    return admit?.() ?? false;
  };
}
