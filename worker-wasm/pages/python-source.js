// @ts-check
// The source of the functions in a job of the Python client, read from its verified args and files.
//
// The client pickles each definition as the tuple `(file, line, text, is_future)`. This only walks over the opcodes, and
// builds no object.

/** Opcodes of protocols 4 and 5, by the bytes of their fixed argument. */
const FIXED = { 1: 'Khq\x80\x82', 2: 'M\x83', 4: 'Jjr\x84', 8: 'G\x95' };
/** Opcodes whose argument starts with its length, by the bytes of that length. */
const COUNTED = { 1: 'C\x8a\x8c', 4: 'BX\x8b', 8: '\x8d\x8e\x96' };
/** MEMOIZE and FRAME, which may stand anywhere. */
const IGNORED = '\x94\x95';
/** An integer, a string, a boolean, TUPLE. */
const DEFINITION = /^[KMJ][\x8cX][\x88\x89]t$/;

/** @type {(table: Record<number, string>) => Map<string, number>} */
const byOpcode = (table) => new Map(Object.entries(table).flatMap(([size, codes]) => [...codes].map((it) => [it, Number(size)])));
const [fixedBytes, lengthBytes] = [FIXED, COUNTED].map(byOpcode);

/** @param {Uint8Array} pickle */
function* definitionsIn(pickle) {
  let recent = '';
  let [start, end] = [0, 0];
  for (let at = 0; at < pickle.length;) {
    const code = String.fromCharCode(pickle[at++]);
    const width = lengthBytes.get(code);
    if (width) {
      start = at + width;
      at = end = start + pickle.subarray(at, start).reduceRight((length, byte) => length * 256 + byte, 0);
    } else {
      at += fixedBytes.get(code) ?? 0;
    }
    if (IGNORED.includes(code)) continue;
    recent = recent.slice(-3) + code;
    if (code === 't' && DEFINITION.test(recent)) yield new TextDecoder().decode(pickle.subarray(start, end)).trimEnd();
  }
}

/** @param {string} args */
function inlinePickles(args) {
  try {
    const { definitions, initializer } = JSON.parse(args).calls;
    return [...definitions, initializer].filter((it) => it?.[1]).map(([, text]) => Uint8Array.from(atob(text), (it) => it.charCodeAt(0)));
  } catch {
    // The job is a program of its own.
    return [];
  }
}

/**
 * @param {string} args
 * @param {(Blob | ArrayBuffer)[]} files
 */
export async function functionsIn(args, ...files) {
  const pickles = inlinePickles(args);
  for (const file of files) pickles.push(new Uint8Array(await new Blob([file]).arrayBuffer()));
  return [...new Set(pickles.flatMap((it) => [...definitionsIn(it)]))].join('\n\n');
}
