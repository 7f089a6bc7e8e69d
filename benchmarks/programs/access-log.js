// Lines of a web server's log, parsed with a regular expression, grouped in a map, and passed through JSON.
const LINE = /^(\S+) "(GET|POST) (\S+)" (\d{3}) (\d+)$/;

const lineOf = (i) => `10.0.${i % 7}.${i % 251} "${i % 5 === 0 ? 'POST' : 'GET'} /page/${i % 503}" ${i % 11 === 0 ? 404 : 200} ${i % 9973}`;

function run(shard, scale) {
  const byPath = new Map();
  for (let i = 0; i < 200_000 * scale; i++) {
    const [, address, method, path, status, bytes] = LINE.exec(lineOf(i + shard));
    const request = JSON.parse(JSON.stringify({ address, method, status: Number(status), bytes: Number(bytes) }));
    if (request.status === 200) byPath.set(path, (byPath.get(path) ?? 0) + request.bytes);
  }
  return Math.max(...byPath.values());
}
