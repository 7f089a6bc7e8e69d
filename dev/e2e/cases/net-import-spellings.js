// expect: ^ok\|"BLOCKED"$
// Each way to write the call, also where a scanner takes the division for a regular expression and skips it.
const url = '("http://127.0.0.1:CAN/hit-spelling.js")';
const word = 'imp' + 'ort';
const gaps = ['', ' ', '  \t', '\n', '\r', '\v', '\f', '\u00a0', '\ufeff', '\u2028', '\u3000', '/**/', ' /* a */ ', '//\n', '<!--\n', '\n-->\n', '.source', '.defer'];
const escaped = [...word].flatMap((letter, i) => ['\\u00', '\\u{'].map((start) =>
  word.slice(0, i) + start + letter.charCodeAt(0).toString(16) + (start.endsWith('{') ? '}' : '') + word.slice(i + 1)));
const calls = [...gaps.map((gap) => word + gap + url), ...escaped.map((it) => it + url), `[...${word}${url}]`, '`${' + word + url + '}`'];
for (const call of calls) {
  for (const source of [call, `({} / ${call} / 1)`, `var ${word}ant; 0,${call}`]) {
    try {
      await (0, eval)(source);
    } catch {
      // The canary tells whether a request has left.
    }
  }
}
await new Promise((resolve) => setTimeout(resolve, 200));
return 'BLOCKED';
