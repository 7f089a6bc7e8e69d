// @ts-check
// A job's wheels: their contents, which are known before Python starts, their installation, and their bytecode.

/** @typedef {ZipMember & { isData: boolean }} WheelMember Its path is below the root if `isData`, or else site-packages. */
/** @typedef {{ archive: Source, members: WheelMember[], isUploaded: boolean, bytecode: BytecodeCache }} Wheel */

const WHEEL_PREFIX = ':wheels/';
const UPLOADED_WHEEL = /^:wheels\/[0-9a-f]{64}\.whl$/;
const WHEEL_SCHEME = /^[^/]+\.data\/([^/]+)\//;
/** Only canonical paths, so that one wheel's source cannot end up in another wheel's cache entry. */
const PYTHON_SOURCE = /^(\w+\/)*\w+\.py$/;
const CYTHON_SOURCE = /^(\w+\/)*\w+\.(pyx|pxd)$/;
const EXTENSION_MODULE = /^((?:\w+\/)*\w+)(\.[\w-]+)?\.so$/;
/** Wheels with at most this many modules are compiled whole, since extension modules import them unseen. */
const SMALL_WHEEL = 25;

const moduleName = (/** @type {string} */ path) => path.replace(/(\/__init__)?\.py$/, '').replaceAll('/', '.');

class Wheels {
  /** @type {Map<string, Wheel>} By file name. */
  all = new Map();
  /** @type {Map<string, { wheel: Wheel, member: WheelMember }>} The Python sources of the server's wheels, by path. */
  sources = new Map();
  /** @type {Map<string, WheelMember>} Their other files. */
  others = new Map();
  /** @type {Map<string, WheelMember>} The files of uploaded wheels, which get no cached bytecode. */
  uploaded = new Map();
  /** @type {WeakMap<Pyodide, Set<Wheel>>} */
  installed = new WeakMap();

  /**
   * Reads the directories of the wheels among `files` that are new.
   * @param {JobFiles} files
   */
  open(files) {
    for (const name of Object.keys(files)) {
      if (!name.startsWith(WHEEL_PREFIX) || this.all.has(name)) continue;
      const archive = new Source(files[name]);
      const members = zipMembers(archive).flatMap(({ path, size, read }) => {
        const scheme = WHEEL_SCHEME.exec(path)?.[1] ?? 'purelib';
        const isInstalled = ['purelib', 'platlib', 'data'].includes(scheme);
        return isInstalled ? [{ path: path.replace(WHEEL_SCHEME, ''), size, read, isData: scheme === 'data' }] : [];
      });
      this.add(name, { archive, members, isUploaded: UPLOADED_WHEEL.test(name), bytecode: new BytecodeCache(undefined) });
    }
  }

  /**
   * @param {string} name
   * @param {Wheel} wheel
   */
  add(name, wheel) {
    this.all.set(name, wheel);
    for (const member of wheel.members) {
      if (member.isData) continue;
      if (wheel.isUploaded) this.uploaded.set(member.path, member);
      else if (PYTHON_SOURCE.test(member.path)) this.sources.set(member.path, { wheel, member });
      else this.others.set(member.path, member);
    }
  }

  /** Removes the uploaded wheels, which must not be mounted yet, and returns them by name. */
  takeUploads() {
    const uploads = [...this.all].filter(([, wheel]) => wheel.isUploaded);
    for (const [name] of uploads) this.all.delete(name);
    this.uploaded.clear();
    return uploads;
  }

  /** @param {(fileName: string) => StoredFile | undefined} cached */
  useBytecode(cached) {
    for (const [name, wheel] of this.all) if (!wheel.isUploaded) wheel.bytecode = new BytecodeCache(cached(name));
  }

  get uploadNames() {
    return [...this.all].filter(([, wheel]) => wheel.isUploaded).map(([name]) => name);
  }

  /**
   * The dotted names of the modules in the server's wheels, or in the uploaded ones.
   * @param {'server' | 'uploaded'} origin
   */
  moduleNames(origin) {
    const paths = origin === 'server' ? [...this.sources.keys(), ...this.others.keys()] : [...this.uploaded.keys()];
    return new Set(paths.flatMap((path) => (PYTHON_SOURCE.test(path) ? moduleName(path) : (EXTENSION_MODULE.exec(path)?.[1].replaceAll('/', '.') ?? []))));
  }

  /**
   * Returns the member behind a shared library, unless it is edited when it is opened.
   * @param {string} path in the file system
   */
  originalLibrary(path) {
    if (!path.startsWith(`${SITE_PACKAGES}/`)) return undefined;
    const inWheel = path.slice(SITE_PACKAGES.length + 1);
    return this.uploaded.get(inWheel) ?? (hasBlas(inWheel) ? undefined : this.others.get(inWheel));
  }

  /** The paths of the server's sources that have no bytecode. */
  uncompiled() {
    return [...this.sources].filter(([path, { wheel }]) => !wheel.bytecode.ranges.has(path)).map(([path]) => path);
  }

  /**
   * Returns the modules without bytecode that a job is likely to import. The job only selects among the wheels' own
   * names, so Python sees nothing that it wrote.
   * @param {Set<string>} mentioned the dotted names in the job
   */
  wanted(mentioned) {
    const small = new Set([...this.all.values()].filter((it) => it.members.filter(({ path }) => PYTHON_SOURCE.test(path)).length <= SMALL_WHEEL));
    return this.uncompiled().flatMap((path) => {
      const name = moduleName(path);
      return !name.includes('.') || mentioned.has(name) || small.has(this.sourceAt(path).wheel) ? [name] : [];
    });
  }

  /** @param {string} path */
  sourceAt(path) {
    return /** @type {{ wheel: Wheel, member: WheelMember }} */ (this.sources.get(path));
  }

  /**
   * Compiles modules and those that they import. Runs none of them.
   * @param {Pyodide} python
   * @param {string[]} names
   * @returns {Record<string, Uint8Array>} the cache entries that have grown, by the wheel's name
   */
  compile(python, names) {
    /** @type {Map<Wheel, Map<string, Uint8Array>>} */
    const added = new Map();
    const read = (/** @type {string} */ path) => (this.others.get(path) ?? this.sourceAt(path).member).read(python);
    /** @type {(path: string, bytes: { toJs: () => Uint8Array }) => void} */
    const keep = (path, bytes) => {
      const { wheel } = this.sourceAt(path);
      added.set(wheel, (added.get(wheel) ?? new Map()).set(path, bytes.toJs()));
    };
    const cython = [...this.others.keys()].filter((path) => CYTHON_SOURCE.test(path));
    python.pyimport('_cluster.bytecode').compile_reachable(names, [...this.uncompiled(), ...cython], read, keep);
    /** @type {Record<string, Uint8Array>} */
    const entries = {};
    for (const [name, wheel] of this.all) {
      const modules = added.get(wheel);
      if (modules) wheel.bytecode = new BytecodeCache((entries[name] = wheel.bytecode.extendedBy(modules)));
    }
    return entries;
  }

  /**
   * Puts the files of wheels into an interpreter's file system, unless they are there. Returns whether any were not.
   * @param {Pyodide} python
   */
  mount(python) {
    const installed = this.installed.get(python) ?? new Set();
    this.installed.set(python, installed);
    const site = directoryAt(python, SITE_PACKAGES);
    const wheels = [...this.all.values()].filter((it) => !installed.has(it));
    // Uploaded wheels come last, so that they replace the server's files on every path.
    for (const wheel of wheels.sort((a, b) => +a.isUploaded - +b.isUploaded)) {
      for (const member of wheel.members) {
        const { path, size, isData } = member;
        const read = () => (wheel.isUploaded ? member.read(python) : withFastBlas(python, SITE_PACKAGES, path, member.read(python)));
        addLazyFile(python, isData ? python.FS.root : site, path, size, read);
        const source = isData ? undefined : this.sources.get(path);
        const range = wheel.bytecode.ranges.get(path);
        if (source && wheel.isUploaded) removeTree(python, `${SITE_PACKAGES}/${bytecodePath(path)}`);
        if (source?.wheel === wheel && range && range[0] < range[1]) {
          addLazyFile(python, site, bytecodePath(path), range[1] - range[0], () => wheel.bytecode.source.read(...range).slice());
        }
      }
      installed.add(wheel);
    }
    return wheels.length > 0;
  }

  /** Frees the copies of stored files that imports have caused. */
  release() {
    for (const { archive, bytecode } of this.all.values()) for (const source of [archive, bytecode.source]) source.release();
  }

  get memoryBytes() {
    return [...this.all.values()].reduce((sum, it) => sum + it.archive.memoryBytes + it.bytecode.source.memoryBytes, 0);
  }
}

/**
 * The dotted names in a text with their parents, and `a.b` for `from a import b`.
 * @param {string} text
 */
function namesIn(text) {
  const MAX_DEPTH = 8;
  /** @type {string[]} */
  const names = text.match(/[\w.]+/g) ?? [];
  for (const [, origin, members] of text.matchAll(/\bfrom +([\w.]+) +import +(\([^()]*\)|[\w, ]+)/g)) {
    for (const member of members.match(/\w+/g) ?? []) names.push(`${origin}.${member}`);
  }
  // NumPy's submodules are used as attributes of its usual alias.
  const split = names.map((name) => name.replace(/^np\./, 'numpy.').split('.', MAX_DEPTH));
  return new Set(split.flatMap((parts) => parts.map((_, last) => parts.slice(0, last + 1).join('.'))));
}

/** @param {string} source */
function bytecodePath(source) {
  return source.replace(/(\w+)\.py$/, `__pycache__/$1.${BYTECODE_TAG}.pyc`);
}
