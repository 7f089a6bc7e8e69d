// @ts-check
// `node opcodes.mjs FOLDER MODULE` prints the fast loop's `opcodes.rs`. The arguments are those of `transcript.mjs`.
import process from 'node:process';
import { source, start } from './start.mjs';

const [folder, module] = process.argv.slice(2);
const { python } = await start(folder, module);
process.stdout.write(python.runPython(`${source('opcodes.py')}\n"\\n".join(lines())`), () => process.exit(0));
