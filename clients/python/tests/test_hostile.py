"""Results of hostile devices: decoding takes work in proportion to their size, and runs no code that they choose."""

import collections
import contextlib
import fractions
import importlib.util
import itertools
import math
import os
import random
import subprocess
import sys
import traceback
import warnings
import zoneinfo

import hostile
import pytest
import values
from hostile import COLLIDING, MANY, Bytes, empty, exception, integers, long_int, scalar

from cluster_client import ClusterError, ClusterExecutor
from cluster_client._codec._decoder import _BY_TAG, loads
from cluster_client._codec._encoder import dumps
from cluster_client._dispatch._outcomes import exact_outcomes

HAS_SCIENCE = all(map(importlib.util.find_spec, ("numpy", "pandas", "scipy")))
needs_science = pytest.mark.skipif(not HAS_SCIENCE, reason="needs numpy, pandas and scipy")
pytestmark = pytest.mark.filterwarnings("ignore")
RANGE = ["range", 0, MANY, 1]
SAME_HASH = ["range", 0, COLLIDING, 1], scalar(hash(range(COLLIDING)))


@pytest.fixture(scope="module", autouse=True)
def imported():
    """The first use of a library imports more of it, which is not the work of a message."""
    loads(dumps([fractions.Fraction(1, 2), zoneinfo.ZoneInfo("Europe/Berlin"), zoneinfo.ZoneInfo("UTC")]))
    if HAS_SCIENCE:
        import arrays

        loads(dumps(arrays.examples()))


def decoded(head):
    """The value or the `ClusterError`, after checking the work that it took."""
    message = hostile.message(head)
    with hostile.measured(max_calls=100_000 + 100 * len(message)) as work:
        try:
            value = loads(message, values.CLASSES)
        except ClusterError as error:
            value = error
    assert work.peak < (10 << 20) + 100 * len(message), head
    assert not work.texts, head
    known = (sys.prefix, sys.base_prefix, *zoneinfo.TZPATH)
    assert all(it.startswith(known) and "Nowhere" not in it for it in work.paths), head
    return value


def is_rejected(head):
    return "malformed" in str(decoded(head))


def test_fuzzed_hostile_messages_take_bounded_work():
    from cluster_client._codec._arrays import DECODERS

    def subclasses(kind):
        return [kind, *itertools.chain.from_iterable(map(subclasses, kind.__subclasses__()))]

    errors = sorted({(it.__module__, it.__qualname__) for it in subclasses(Exception) if "__str__" in vars(it)})
    tags = [*_BY_TAG, *(DECODERS if HAS_SCIENCE else ())]
    accepted = collections.Counter()
    for seed in range(int(os.environ.get("FUZZ_INPUTS", 25 * len(tags)))):
        tag = tags[seed % len(tags)]
        head = hostile.Generator(random.Random(seed), errors, has_science=HAS_SCIENCE).node(tag=tag)
        value = decoded(head)
        accepted[tag] += type(value) is not ClusterError
        if isinstance(value, Exception):
            with hostile.measured(max_calls=1_000_000) as work:
                shown = "".join(traceback.format_exception(value))
            assert "\x1b" not in shown and work.peak < 10 << 20, head
    assert [tag for tag in tags if not accepted[tag]] == []


@pytest.mark.skipif(sys.version_info < (3, 11), reason="needs exception groups")
def test_group_needs_a_list_of_exceptions():
    assert repr(decoded(exception("builtins", "ExceptionGroup", ["m", RANGE]))) == "ValueError('ExceptionGroup: m')"
    group = loads(dumps(ExceptionGroup("m", [KeyError(1)])))  # noqa: F821
    assert repr(group.exceptions) == "(KeyError(1),)"


def test_library_exception_keeps_its_class_unless_its_text_is_unsafe():
    def failed(command):
        return decoded(exception("subprocess", "CalledProcessError", [], "returncode", 1, "cmd", command))

    assert str(failed(["list", "ls"])) == "Command '['ls']' returned non-zero exit status 1."
    for command in RANGE, ["path", True, "\x1b[2J"]:
        assert repr(failed(command)) == "ValueError('CalledProcessError: m')"


def test_exception_whose_text_needs_a_lost_attribute_becomes_its_base():
    error = loads(dumps(subprocess.CalledProcessError(1, iter([]))))
    assert type(error) is subprocess.SubprocessError
    assert "returned non-zero exit status 1" in str(error)


class Finalized(ValueError):
    def __del__(self):
        raise AssertionError


def test_library_exception_with_a_finalizer_is_not_built():
    assert type(decoded(exception(__name__, "Finalized", []))) is ValueError


@needs_science
@pytest.mark.parametrize(
    "head",
    [
        ["np.masked", empty("|S40000000"), empty("|b1"), "x"],
        ["np.masked", empty("<i8"), empty("|b1"), RANGE],
        ["np.masked", ["np.objects", [0]], empty("|b1"), RANGE],
        ["np.masked", empty("<i8"), empty("|b1"), ["decimal", "1e100000"]],
        [
            "np.array",
            ["record", 40_000, [[f"f{it}", "<U10000", 0] for it in range(2000)]],
            [1],
            "C",
            Bytes(bytes(40_000)),
        ],
        ["scipy.sparse", "lil", True, [400_000, 1], empty("<f8"), empty("<i8"), integers([0] * 400_001, "b")],
        ["set", *SAME_HASH],
        ["pd.intervals", ["np.objects", [1], scalar(1)], ["np.objects", [1], RANGE], "left"],
        ["pd.Categorical", ["np.objects", [2], *SAME_HASH], integers([0]), False],
    ],
    ids=lambda it: it[0],
)
def test_small_array_messages_are_not_expanded(head):
    assert is_rejected(head)


def test_long_fraction_is_exact_without_a_gcd(monkeypatch):
    value = fractions.Fraction(3**20_000, 2**30_000)
    message = dumps(value)
    monkeypatch.setattr(math, "gcd", None)
    assert loads(message).as_integer_ratio() == value.as_integer_ratio()


def test_quadratic_arithmetic_is_rejected():
    big = (1 << 2_000_000) - 1
    assert is_rejected(["range", 0, long_int(big), long_int(big >> 1_000_000)])
    assert is_rejected(["set", long_int(big), ["decimal", str(hash(big))]])
    assert is_rejected(["flag", 2, long_int(big)])


@pytest.mark.skipif(not hasattr(sys, "set_int_max_str_digits"), reason="needs the limit on digits")
def test_long_decimal_integer_is_rejected_without_pythons_limit():
    limit = sys.get_int_max_str_digits()
    sys.set_int_max_str_digits(0)
    try:
        assert is_rejected(["list", 10**5000])
    finally:
        sys.set_int_max_str_digits(limit)


def test_keys_on_one_probe_sequence_are_rejected():
    keys = hostile.probe_chain(1 << 14, 10_000)
    heads = [["set", *keys], ["dict", *(it for key in keys for it in (key, 0))], ["set", *range(9000), 1]]
    if HAS_SCIENCE:
        heads.append(["pd.Categorical", integers(keys), integers([0]), False])
    for head in heads:
        with pytest.raises(ClusterError, match=r"same slots|repeated"):
            loads(hostile.message(head))


def test_regular_keys_are_accepted():
    count = 12_000
    grid = itertools.product(range(-2, 3), repeat=6)
    subsets = map(frozenset, itertools.combinations(range(-9, 9), 4))
    chunks = (range(it, it + 10**9) for it in range(count))
    for keys in range(count), range(0, count << 48, 1 << 48), (it / 8 for it in range(count)), grid, subsets, chunks:
        value = set(keys)
        assert loads(dumps([value, dict.fromkeys(value)])) == [value, dict.fromkeys(value)]


def outcome(error=None, warning=None):
    failures = ["dict", 0, ["tuple", "call", error, ""]] if error else ["dict"]
    head = ["tuple", ["list", None], failures, ["list"], ["list", *([warning] if warning else [])]]
    return exact_outcomes({"value": hostile.message(head)}, 1, {}, "f()", [], {})[0][1]


def test_paths_of_a_device_are_not_looked_up(monkeypatch):
    path, seen = "//host/share/file", []
    with monkeypatch.context() as patch:
        patch.setattr(os, "stat", lambda it, **_: seen.append(it))
        missing = outcome(exception("builtins", "FileNotFoundError", [], "errno", 44, "filename", path))
    assert (seen, missing.filename, len(missing.__notes__)) == ([], path, 1)
    for given, kept in (path, False), ("..\\a", False), ("c:a", False), ("src/a.py", True), ("<string>", True):
        error = outcome(exception("builtins", "SyntaxError", ["m"], "filename", given, "lineno", 1))
        assert error.filename == (given if kept else f"<{given}>")


class Wordy(UserWarning):
    def __str__(self):
        raise AssertionError


def test_warning_shows_the_devices_text_and_matches_filters():
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always", Wordy)
        outcome(warning=["tuple", exception(__name__, "Wordy", []), "odd \x1binput", "f.py", 1])
    assert [(isinstance(it.message, Wordy), str(it.message)) for it in caught] == [(True, "odd input")]


def test_shadowed_method_of_an_exception_fails_only_its_call(state):
    def shadow(number):
        with contextlib.suppress(ZeroDivisionError):
            return 1 // number
        error = ValueError("zero")
        error.with_traceback = None
        raise error

    state.permits = 0
    with ClusterExecutor() as pool:
        futures = [pool.submit(shadow, it) for it in (1, 0, 1)]
        state.set(permits=None)
    assert [repr(it.exception()) for it in futures] == ["None", "ValueError('zero')", "None"]
