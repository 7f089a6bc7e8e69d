// @ts-check
// `node library.mjs FOLDER MODULE SITE MODE TESTS…` prints the outcome of each of a library's own tests on MODULE, a variant of
// Pyodide's module. SITE has the library and pytest, from `pip install --target`, and TESTS are paths in it. MODE is empty, or
// one of `compileEarly`.
import { writeSync } from 'node:fs';
import process from 'node:process';
import { compileEarly, copyInto, start } from './start.mjs';

const RUN = `
import os, sys
os.chdir("/site")
sys.path.insert(0, "/site")
import pytest

class Outcomes:
    def pytest_runtest_logreport(self, report):
        if report.when == "call" or not report.passed:
            write_line(f"{report.outcome} {report.nodeid}")

pytest.main(["--capture=sys", "--tb=no", "--continue-on-collection-errors", "-p", "no:cacheprovider", "-p", "no:faulthandler", *tests], [Outcomes()])
`;

const [folder, module, site, mode, ...tests] = process.argv.slice(2);
const interpreter = await start(folder, module);
const { python } = interpreter;
if (mode) compileEarly(interpreter, folder, mode);
copyInto(python, site, '/site');
python.globals.set('tests', tests);
python.globals.set('write_line', (/** @type {string} */ line) => writeSync(process.stdout.fd, `${line}\n`));
python.runPython(RUN);
process.exit(0);
