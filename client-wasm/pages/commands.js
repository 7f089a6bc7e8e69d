// The `cluster run` and `curl` commands that are equivalent to a body of `POST /api/jobs/run`.

/** @type {Record<string, string>} */
const ENDINGS = { javascript: 'js', python: 'py', wasm: 'wasm' };

/** @param {string} word */
const quoted = (word) => (/^[\w.,:/=%@+-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`);

/**
 * Builds a shell here-document, with a delimiter that does not occur in the text.
 * @param {string} text
 */
const heredoc = (text) => {
  let end = 'END';
  while (text.split('\n').includes(end)) end += '_';
  return `<<'${end}'\n${text.replace(/\n$/, '')}\n${end}`;
};

/** @param {any} reducer */
const reducerOf = ({ type, fields, field, ...others }) => {
  if (Object.keys(others).length > 0) return JSON.stringify({ type, field, ...others });
  const names = fields?.join(',') ?? field;
  return names === undefined ? type : `${type}:${names}`;
};

/**
 * Lists the options of `cluster run` with their values; `true` for a flag without one.
 * @param {any} asked
 */
const optionsOf = (asked) => [
  ['units', asked.units],
  ['units-per-shard', asked.unitsPerShard],
  ['reducer', asked.reducer && reducerOf(asked.reducer)],
  ['redundancy', asked.redundancy],
  ['timeout-ms', asked.timeoutMs],
  ['seed', asked.seed],
  ['random', asked.random],
  ['priority', asked.priority],
  ['on-shard-error', asked.onShardError],
  ['no-speculation', asked.speculation === false || undefined],
  ['memory-mb', asked.requires?.memoryMb],
  ['gpu', asked.requires?.gpu],
  ...(asked.requires?.features ?? []).map((/** @type {string} */ name) => ['feature', name]),
  ['name', asked.name],
  // The files are expected under the same names in the command's working directory.
  ...Object.keys(asked.files ?? {}).map((name) => ['file', name]),
];

/**
 * The commands for `cluster` and for `curl`.
 * @param {string} request
 * @param {string} args the request's args as typed, so that long numbers stay exact
 */
export const commandsOf = (request, args) => {
  const asked = JSON.parse(request);
  const host = document.baseURI.replace(/\/$/, '');
  const file = `script.${ENDINGS[asked.language ?? 'javascript']}`;
  const options = optionsOf(asked)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => (value === true ? `--${name}` : `--${name} ${quoted(String(value))}`));
  if (args !== '' && args !== '{}') options.push(`--args-json ${quoted(args)}`);
  const run = [`cluster run ${file}`, ...options, `--host ${quoted(host)}`].join(' \\\n  ');
  const written = asked.code === undefined ? '' : `cat > ${file} ${heredoc(asked.code)}\n`;
  const post = `curl ${quoted(`${host}/api/jobs/run`)} -H "Authorization: Bearer $CLIENT_API_KEY" --json @-`;
  return [written + run, `${post} ${heredoc(request)}`];
};
