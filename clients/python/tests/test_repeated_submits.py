"""Tests that repeated `submit` calls reuse serialised code and settings, but see changes made between submissions."""

import decimal
import os
import sys
import types

import pytest

from cluster_client import ClusterExecutor
from cluster_client._packing._pickling._program import packed

SOURCE = """
import collections

FACTOR, NESTED, BUFFER, COUNTS = 2, [[1], 2], bytearray(1), collections.Counter()

class Model:
    weight = 1

    def scale(self):
        return self.weight * FACTOR

def helper(offset=0):
    return offset

def plain():
    return FACTOR, repr(NESTED), helper(), Model().scale(), getattr(helper, "tag", None)

def late():
    try:
        return LATER
    except NameError:
        return None

def opaque():
    return bytes(BUFFER), dict(COUNTS)
"""
CHANGES = [
    ("plain", "FACTOR = 3"),
    ("plain", "NESTED[0].append(NESTED.pop())"),
    ("plain", "helper.__defaults__ = (5,)"),
    ("plain", "helper.tag = 'new'"),
    ("plain", "helper = Model().scale"),
    ("plain", "Model.weight = 7"),
    ("late", "LATER = 1"),
    ("opaque", "BUFFER[0] = 1"),
    ("opaque", "COUNTS['a'] += 1"),
]


@pytest.fixture
def module(tmp_path, monkeypatch):
    (path := tmp_path / "changing.py").write_text(SOURCE)
    module = types.ModuleType("changing")
    module.__file__ = str(path)
    monkeypatch.setitem(sys.modules, "changing", module)
    exec(compile(SOURCE, str(path), "exec"), vars(module))
    return module


def test_unchanged_code_is_packed_once(module):
    # Warm up: serialising a function for the first time may import modules, which invalidates the cached copy.
    packed(module.plain)
    assert packed(module.plain) is packed(module.plain)


@pytest.mark.parametrize(("name", "change"), CHANGES)
def test_each_submitted_call_sees_the_changes_made_before_its_submission(pool, module, name, change):
    function, futures, expected = getattr(module, name), [], []
    for statement in ("", "", "", change):
        exec(statement, vars(module))
        expected.append(function())
        futures.append(pool.submit(function))
    assert expected[-1] != expected[0]
    assert [future.result() for future in futures] == expected


def settings():
    return decimal.getcontext().prec, os.environ["MODE"]


def test_each_submitted_call_gets_the_settings_in_effect_at_its_submission(state, monkeypatch):
    steps = [(9, "a"), (9, "a"), (9, "a"), (12, "a"), (12, "b")]
    with ClusterExecutor(env=["MODE"]) as pool, decimal.localcontext() as context:
        futures = []
        for context.prec, mode in steps:
            monkeypatch.setenv("MODE", mode)
            futures.append(pool.submit(settings))
        assert [future.result() for future in futures] == steps
