"""Runs CPython's tests from /suite. The last expression is one line for each test, with its outcome."""

import builtins
import io
import sys
import unittest

MODULES = """
    asyncgen augassign binop bool builtin bytes call class compare complex contains coroutines decorators defaultdict
    descr dict dictcomps dictviews enumerate exceptions except_star finalization float frame funcattrs gc generators
    genexps grammar hash index int isinstance iter list listcomps long math monitoring named_expressions opcache patma
    pow property range richcmp scope set setcomps slice sort str super sys_setprofile sys_settrace tuple unary unpack
    weakref with yield_from
""".split()  # noqa: SIM905
lines = []


class Outcomes(unittest.TextTestResult):
    def startTest(self, test):  # noqa: N802
        self.counts = len(self.errors) + len(self.failures), len(self.skipped)
        super().startTest(test)

    def stopTest(self, test):  # noqa: N802
        has_failed, was_skipped = (
            len(self.errors) + len(self.failures) > self.counts[0],
            len(self.skipped) > self.counts[1],
        )
        lines.append(f"{'failed' if has_failed else 'skipped' if was_skipped else 'passed'} {test.id()}")
        super().stopTest(test)


sys.path.insert(0, "/suite")
# The tests of Python 3.11 use this variable, which modules no longer have.
builtins.__annotations__ = {}
for name in MODULES:
    try:
        suite = unittest.defaultTestLoader.loadTestsFromName(f"test.test_{name}")
    except Exception as error:  # Some need sockets or threads.
        lines.append(f"unloaded {name}: {error!r}")
        continue
    unittest.TextTestRunner(io.StringIO(), resultclass=Outcomes).run(suite)
"\n".join(lines)
