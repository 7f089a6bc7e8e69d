// @ts-check
// Takes the steps of `verdicts.test.mjs`. Each is `VERB:PATH`.
import fs from 'node:fs';
import path from 'node:path';

/** @param {string} steps */
export function run(steps) {
  let found = 0;
  for (const [verb, name = ''] of steps.split(',').map((step) => step.split(':'))) {
    const file = name.replace(/^~/, process.env.HOME ?? '');
    if (verb === 'read') found += Number(fs.existsSync(file));
    if (verb === 'list' && fs.existsSync(file)) found += fs.readdirSync(file).length;
    if (verb === 'variable') found += Number(process.env.VERDICT_SCALE !== undefined);
    for (let at = 0; verb === 'probe' && at < 1200; at += 1) found += Number(fs.existsSync(file.replace('#', String(at))));
    if (verb === 'write') {
      fs.mkdirSync(path.dirname(file), { recursive: true });
      fs.writeFileSync(file, 'result');
    }
    if (verb === 'update') found += Number(fs.existsSync(file));
    // A function cannot write.
    if ((verb === 'update' || verb === 'replace') && process.argv?.[2]) {
      fs.mkdirSync(path.dirname(file), { recursive: true });
      fs.writeFileSync(file, 'state');
      fs.unlinkSync(file);
    }
    if (verb === 'exit') process.exit(3);
  }
  return found;
}
