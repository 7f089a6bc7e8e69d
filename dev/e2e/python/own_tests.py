"""A job that runs NumPy's own tests of ufuncs and indexing, and returns the outcome of each."""

import ctypes
import sys

import numpy  # noqa: F401
import pytest

overflow = sys.modules['_cluster.overflow']
switch = sys.modules['_cluster.numpy_hooks'].library().switch_dispatch
switch.argtypes = [ctypes.c_bool]

MODULES = ['test_ufunc', 'test_umath', 'test_umath_complex', 'test_indexing']
# NumPy's `conftest.py` needs Hypothesis, and devices cannot duplicate descriptors for `--capture=fd`.
OPTIONS = ['--noconftest', '--capture=sys', '--assert=plain', '--tb=no', '-qq', '-p', 'no:faulthandler']


class Outcomes(dict):
    def pytest_runtest_logreport(self, report):
        if report.when == 'call':
            self[report.nodeid] = report.outcome


def run(has_fronts):
    outcomes = Outcomes()
    before = switch(has_fronts)
    pytest.main([*OPTIONS, '--pyargs', *(f'numpy._core.tests.{name}' for name in MODULES)], plugins=[outcomes])
    # Some of these tests overflow on purpose, which would fail the whole shard.
    overflow._pending.clear()
    return {'outcomes': dict(outcomes), 'handled': switch(has_fronts) - before}
