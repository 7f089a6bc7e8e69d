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

/** Fields whose option has the same name, in kebab case. */
const SAME = ['group', 'verifyOn', 'private', 'units', 'unitsPerShard', 'checkRate', 'deterministic', 'timeoutMs', 'seed', 'random',
  'priority', 'onShardError', 'memoryMb', 'gpu', 'session', 'name', 'purpose', 'argv0', 'stdin', 'okExit', 'timeZone'];
/** Fields that the command has in another place. */
const ELSEWHERE = ['language', 'code', 'program', 'args', 'argv', 'quorum'];

/**
 * @param {string} name
 * @param {unknown} value a boolean for a flag
 */
const option = (name, value) => {
  if (typeof value === 'boolean') return value ? [`--${name}`] : [];
  return [`--${name}${String(value).startsWith('-') ? '=' : ' '}${quoted(String(value))}`];
};

/**
 * Returns the options of `cluster run` for one field, or undefined if it has none.
 * @param {string} field
 * @param {any} fields the request, with its requirements at the top level
 */
const optionsOf = (field, fields) => {
  const value = fields[field];
  const each = (/** @type {string} */ name, /** @type {string[]} */ values) => values.flatMap((it) => option(name, it));
  if (SAME.includes(field)) return option(field.replace(/[A-Z]/g, '-$&').toLowerCase(), value);
  switch (field) {
    case 'reducer': return option(field, reducerOf(value));
    case 'redundancy': return option(field, value === 'quorum' && fields.quorum ? `quorum:${fields.quorum}` : value);
    case 'speculation': return option('no-speculation', !value);
    case 'features': return each('feature', value);
    case 'collect': return each(field, value);
    case 'env': return each(field, Object.entries(value).map((it) => it.join('=')));
    // The files are expected under the same names in the command's working directory.
    case 'files': return each('file', Object.keys(value));
    // A copied job has only the hashes of its wheels.
    case 'packages': return value.some((/** @type {string} */ it) => /^[0-9a-f]{64}$/.test(it)) ? undefined : each('package', value);
    default: return ELSEWHERE.includes(field) ? [] : undefined;
  }
};

/**
 * The commands for `cluster` and for `curl`. A field that the first cannot express is named in a comment, never dropped silently.
 * @param {string} request
 * @param {string} args the request's args as typed, so that long numbers stay exact
 */
export const commandsOf = (request, args) => {
  const { requires, ...others } = JSON.parse(request);
  const asked = { ...requires, ...others };
  const host = document.baseURI.replace(/\/$/, '');
  const file = `script.${ENDINGS[asked.language ?? 'javascript']}`;
  const options = Object.keys(asked).flatMap((it) => optionsOf(it, asked) ?? []);
  const lacking = Object.keys(asked).filter((it) => optionsOf(it, asked) === undefined);
  const note = lacking.length > 0 ? `# Only the curl command has: ${lacking.join(', ')}\n` : '';
  const argv = asked.argv === undefined ? [] : [['--', ...asked.argv.map(quoted)].join(' ')];
  if (args !== '' && args !== '{}') options.push(`--args-json ${quoted(args)}`);
  const run = [`cluster run ${file}`, ...options, `--host ${quoted(host)}`, ...argv].join(' \\\n  ');
  const written = asked.code === undefined ? '' : `cat > ${file} ${heredoc(asked.code)}\n`;
  const post = `curl ${quoted(`${host}/api/jobs/run`)} -H "Authorization: Bearer $CLIENT_API_KEY" --json @-`;
  return [written + note + run, `${post} ${heredoc(request)}`];
};
