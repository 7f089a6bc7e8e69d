"""Results of hostile devices: decoding takes work in proportion to their size, and runs no code that they choose."""

import collections
import contextlib
import dataclasses
import fractions
import functools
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
from hostile import COLLIDING, MANY, Bytes, empty, exception, graph, integers, linked, long_int, scalar

from cluster_client import ClusterError, ClusterExecutor
from cluster_client._codec._decoder import loads
from cluster_client._codec._encoder import dumps
from cluster_client._codec._registry import Policy
from cluster_client._packing._results import _outcomes
from cluster_client._packing._results._outcomes import SentCode, issue_warnings

HAS_SCIENCE = all(map(importlib.util.find_spec, ("numpy", "pandas", "scipy")))
needs_science = pytest.mark.skipif(not HAS_SCIENCE, reason="needs numpy, pandas and scipy")
pytestmark = pytest.mark.filterwarnings("ignore")
RANGE = ["range", 0, MANY, 1]
KEY = ["np.array", "<u4", [624], "C", Bytes(bytes(2496))]
SAME_HASH = ["range", 0, COLLIDING, 1], scalar(hash(range(COLLIDING)))


@pytest.fixture(scope="module", autouse=True)
def imported():
    """Warms up the libraries, whose lazy imports must not count as the work of a message."""
    loads(dumps([fractions.Fraction(1, 2), zoneinfo.ZoneInfo("Europe/Berlin"), zoneinfo.ZoneInfo("UTC")]))
    if HAS_SCIENCE:
        import arrays

        loads(dumps(arrays.examples()))
    for tag in filter(hostile.is_installed, values.tags()):
        for seed in range(10):
            with contextlib.suppress(ClusterError):
                head = hostile.Generator(random.Random(seed), [("builtins", "OSError")], has_science=HAS_SCIENCE)
                loads(hostile.message(head.node(1, tag)), values.CLASSES)


def decoded(head):
    """The value or the `ClusterError`, after checking the work that it took."""
    message = hostile.message(head)
    with hostile.measured(max_calls=100_000 + 100 * len(message)) as work:
        try:
            value = loads(message, values.CLASSES, Policy(references=[abs, *values.CLASSES]))
        except ClusterError as error:
            value = error
    assert work.peak < (10 << 20) + 100 * len(message), head
    assert not work.texts, head
    known = (sys.prefix, sys.base_prefix, *zoneinfo.TZPATH)
    assert all(it.startswith(known) and "Nowhere" not in it for it in work.paths), head
    return value


def is_rejected(head):
    return "malformed" in str(decoded(head))


@pytest.mark.slow
def test_fuzzed_hostile_messages_take_bounded_work():
    def subclasses(kind):
        return [kind, *itertools.chain.from_iterable(map(subclasses, kind.__subclasses__()))]

    errors = sorted({(it.__module__, it.__qualname__) for it in subclasses(Exception) if "__str__" in vars(it)})
    tags = [it for it in values.tags() if hostile.is_installed(it) and (HAS_SCIENCE or not hostile.package_of(it))]
    tags += ["graph"] * 5
    accepted = collections.Counter()
    for seed in range(int(os.environ.get("FUZZ_INPUTS", 25 * len(tags)))):
        tag = tags[seed % len(tags)]
        head = hostile.Generator(random.Random(seed), errors, has_science=HAS_SCIENCE).node(tag=tag)
        value = decoded(head)
        accepted[tag] += not isinstance(value, ClusterError)
        if isinstance(value, Exception):
            with hostile.measured(max_calls=1_000_000) as work:
                shown = "".join(traceback.format_exception(value))
            assert "\x1b" not in shown and work.peak < 10 << 20, head
    assert [tag for tag in tags if not accepted[tag]] == []


@pytest.mark.skipif(sys.version_info < (3, 11), reason="needs exception groups")
def test_exception_group_needs_a_list_of_exceptions():
    assert repr(decoded(exception("builtins", "ExceptionGroup", ["m", RANGE]))) == "ValueError('ExceptionGroup: m')"
    group = loads(dumps(ExceptionGroup("m", [KeyError(1)])))  # noqa: F821
    assert repr(group.exceptions) == "(KeyError(1),)"


def test_library_exception_keeps_its_class_unless_its_text_is_unsafe():
    def failed(command):
        return decoded(exception("subprocess", "CalledProcessError", [], "returncode", 1, "cmd", command))

    assert str(failed(["list", "ls"])) == str(subprocess.CalledProcessError(1, ["ls"]))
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
        graph(["set", ["ref", 1], SAME_HASH[1]], SAME_HASH[0]),
        graph(["list", ["np.matrix", ["ref", 1]]], empty("<i8", (0, 0))),
        graph(["list", ["np.matrix", ["np.scalar", ["np.objects", [], ["ref", 1]]]]], empty("<i8", (0, 0))),
        graph(*(["np.objects", [1], ["ref", it + 1]] for it in range(300)), ["list"]),
        ["pd.Index", ["np.objects", [1], graph(["tuple"])], None, None],
        ["np.SeedSequence", ["dict", "entropy", RANGE, "spawn_key", ["tuple"], "pool_size", 4]],
        ["np.SeedSequence", ["dict", "entropy", 1, "spawn_key", ["tuple"], "pool_size", MANY]],
        ["np.BitGenerator", ["dict", "bit_generator", "MT19937", "state", ["dict", "key", KEY, "pos", MANY]], None],
        ["pd.intervals", ["np.objects", [1], scalar(1)], ["np.objects", [1], RANGE], "left"],
        ["pd.Categorical", ["np.objects", [2], *SAME_HASH], integers([0]), False],
    ],
    ids=lambda it: it[0],
)
def test_small_array_messages_are_not_expanded(head):
    assert is_rejected(head)


def tower(link, first=0, height=60):
    """Returns entries numbered from `first`, each of which refers to the next one twice."""
    return [*(linked(link, ["ref", it], ["ref", it]) for it in range(first + 1, first + height)), ["tuple"]]


@pytest.mark.parametrize("link", [["list"], ["tuple"], ["deque"], ["object", 0], ["object", 3]], ids=str)
def test_repetitions_that_print_for_ever_are_rejected(link):
    assert is_rejected(graph(*tower(link)))
    assert is_rejected(graph(["set", ["ref", 1]], *tower(link, 1)))
    assert is_rejected(graph(["object", 4, None, "hidden", ["ref", 1]], *tower(link, 1)))
    assert is_rejected(exception("builtins", "ValueError", [graph(*tower(link))]))


def test_cycles_that_print_for_ever_are_rejected():
    def reference_to(numbers):
        return [["ref", it] for it in numbers]

    clique = [["list", *reference_to(range(20))]] * 20
    # `repr` does not notice that it is in a named tuple again.
    named = [["object", 0, ["tuple", ["tuple", *reference_to(range(1, 20))], 0]], *[["list", ["ref", 0]]] * 19]
    # The whole prints quickly, but its first member does not.
    inner = [["list", ["ref", 1], "a" * 20_000], ["list", *reference_to([0] * 2000)]]
    for entries in clique, named, inner:
        with pytest.raises(ClusterError, match="would take too long"):
            loads(hostile.message(graph(*entries)), values.CLASSES)


def test_hashing_of_repeated_keys_adds_up():
    holders = [["object", 4, None, "hidden", ["set", ["ref", 1]]] for _ in range(100)]
    entries = [["list", *(["ref", 17 + it] for it in range(100))], *tower(["tuple"], 1, 16), *holders]
    assert is_rejected(graph(*entries))
    assert len(decoded(graph(["list", ["ref", 17]], *entries[1:18]))) == 1
    assert is_rejected(["set", graph(["tuple"])])


@dataclasses.dataclass(frozen=True)
class Link:
    x: object


def test_chains_that_would_overflow_the_c_stack_are_rejected():
    def nested(node, depth):
        return nested(["tuple", node], depth - 1) if depth else node

    for link in ["tuple"], ["deque"]:
        assert is_rejected(graph(*(linked(link, ["ref", it + 1]) for it in range(300)), ["list"]))
    links = [linked(["object", 1], ["ref", it + 2]) for it in range(2000)]
    for entries, problem in [
        ([["set", ["ref", 1]], *links, ["tuple"]], "levels deep"),
        ([["set", ["ref", 1]], linked(["object", 1], ["ref", 1])], "depends on itself"),
        ([linked(["object", 1], nested(["ref", 0], 100))], "levels deep"),
    ]:
        with pytest.raises(ClusterError, match=problem):
            loads(hostile.message(graph(*entries)), [values.Pair, Link])


def test_references_do_not_bypass_the_checks_of_exceptions():
    path = ["path", True, "\x1b[2J"]
    assert is_rejected(graph(exception("builtins", "KeyError", [["ref", 1]]), path))
    record = ["library.record", "argparse", "Namespace", None, None]
    for arguments in graph(["tuple", ["ref", 1]], path), graph(["tuple", path]), ["tuple", record]:
        head = exception("builtins", "OSError", [])
        assert repr(decoded([*head[:3], arguments])) == "ValueError('OSError: m')"
    command = graph(["list", *[["ref", 1]] * 100], ["range", 0, 10_000, 1])
    error = decoded(exception("subprocess", "CalledProcessError", [], "returncode", 1, "cmd", command))
    assert type(error) is ValueError


def test_only_records_of_libraries_are_built():
    for module, name in ("subprocess", "Popen"), ("pathlib", "Path"), ("builtins", "dict"), ("pstats", "Stats"):
        assert isinstance(decoded(["library.record", module, name, None, None]), ClusterError)
    for tag, parts in ("library.record", [None, None]), ("library.enum", ["A"]):
        assert "import its module here" in str(decoded([tag, "this", "Name", *parts]))
    assert "this" not in sys.modules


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


@pytest.mark.slow
def test_keys_on_one_probe_sequence_are_rejected():
    keys = hostile.probe_chain(1 << 14, 10_000)
    heads = [["set", *keys], ["dict", *(it for key in keys for it in (key, 0))], ["set", *range(9000), 1]]
    if HAS_SCIENCE:
        heads.append(["pd.Categorical", integers(keys), integers([0]), False])
    for head in heads:
        with pytest.raises(ClusterError, match=r"same slots|repeated"):
            loads(hostile.message(head))


@pytest.mark.slow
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
    message = _outcomes.decoded({"value": hostile.message(head)}, 1, SentCode("f()"))
    issue_warnings(message.warnings, {}, {})
    return message.outcomes[0][1]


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


def polynomial(coefficients):
    return ["library.record", "numpy.polynomial", "Polynomial", None, None, "coef", coefficients, "_symbol", "x"]


@needs_science
@pytest.mark.parametrize("lazy", [RANGE, empty("<f8", (MANY, 0)), ["pd.RangeIndex", RANGE, None]], ids=lambda it: it[0])
def test_implied_members_do_not_reach_the_methods_of_records(lazy):
    holder = ["library.record", "argparse", "Namespace", None, None, "a", lazy]
    for head in [
        polynomial(lazy),
        polynomial(["list", holder]),
        graph(polynomial(["ref", 1]), lazy),
        graph(["list", ["ref", 1]], polynomial(["ref", 2]), ["list", ["ref", 3]], ["list", lazy]),
        ["library.record", "numpy", "poly1d", None, None, "coeffs", lazy],
        ["library.record", "scipy.stats._hypotests", "TukeyHSDResult", None, None, "pvalue", lazy],
        ["library.record", "statistics", "NormalDist", None, None, "_mu", lazy],
        ["library.record", "scipy.optimize", "RootResults", None, ["dict", "a", 1], "_order_keys", lazy],
        ["scipy.OptimizeResult", "_order_keys", lazy],
    ]:
        with pytest.raises(ClusterError, match=r"stands for|not a list"):
            loads(hostile.message(head))
    for head in holder, ["scipy.OptimizeResult", "a", lazy], graph(["list", polynomial(["ref", 1]), lazy], ["list", 1]):
        assert loads(hostile.message(head))


@needs_science
def test_long_polynomial_symbol_is_rejected():
    for symbol in "x" * 1000, ["list", "x"]:
        assert is_rejected([*polynomial(["list", 1])[:-1], symbol])


class Tally(collections.Counter):
    pass


@pytest.mark.parametrize(
    "link",
    [
        lambda it: ["counter", "a", it],
        lambda it: ["counter", "a", ["list", it]],
        lambda it: ["object", 0, ["dict", "a", it]],
    ],
)
def test_nested_counters_that_compare_for_ever_are_rejected(link):
    def chains(depth):
        node = functools.reduce(lambda it, _: link(it), range(depth), 1)
        entries = [link(["ref", it + 3]) for it in range(2 * depth)]
        pair = ["counter", "x", ["ref", 1], "y", ["ref", 2]]
        return ["counter", "x", node, "y", node], graph(pair, *entries, ["list"], ["list"])

    for deep, shallow in zip(chains(30), chains(3)):
        assert "Counter" in str(loads(hostile.message(exception("builtins", "ValueError", [shallow])), [Tally]))
        for head in deep, exception("builtins", "ValueError", [deep]):
            with pytest.raises(ClusterError, match="would take too long"):
                loads(hostile.message(head), [Tally])


@needs_science
def test_counters_whose_values_are_slow_to_sort_are_rejected():
    maps = ["list", ["chainmap", *(["dict", it, 0] for it in range(5000))]]
    for first, second in (scalar(1), RANGE), (maps, maps), (["decimal", "1"], long_int(1 << 1_000_000)):
        inner = ["counter", "x", ["ref", 1], "y", second]
        whole = ["counter", "x", first, "y", second]
        for head in whole, graph(inner, first), ["counter", exception("builtins", "OSError", [whole]), 1]:
            with pytest.raises(ClusterError, match="far more"):
                loads(hostile.message(head))
    assert len(decoded(["counter", "x", RANGE, "y", RANGE])) == len(decoded(["counter", 1, scalar(1), 2, 3])) == 2


class Verbose:
    def __repr__(self):
        return f"Verbose({vars(self).copy()})"


@needs_science
@pytest.mark.parametrize("holder", ["model", "extra", "verbose", "counter", "scipy"])
def test_cycles_through_a_repr_without_a_guard_are_bounded(holder):
    pydantic = pytest.importorskip("pydantic")
    model = pydantic.create_model("Model", **{f"f{it}": (object, None) for it in range(20)})

    def cycle(members, *entries):
        pairs = [it for number, member in enumerate(members) for it in (f"f{number}", member)]
        first = {
            "model": ["object", 0, None, *pairs],
            "extra": ["object", 0, None, "__pydantic_extra__", ["ref", 1]],
            "verbose": ["object", 1, None, *pairs],
            "counter": ["counter", *pairs],
            "scipy": ["scipy.OptimizeResult", "a", ["ref", 1]],
        }[holder]
        second = ["dict", *pairs] if holder in ("extra", "scipy") else ["dict"]
        return loads(hostile.message(graph(first, second, *entries)), [model, Verbose])

    back = ["list", ["ref", 0]]
    for members, entries in ([["ref", it + 2] for it in range(20)], [back] * 20), ([back] * 20, []):
        with pytest.raises(ClusterError, match="would take too long"):
            cycle(members, *entries)
    assert len(repr(cycle([["ref", 2], ["ref", 3]], back, back))) < 10_000
    if holder in ("verbose", "counter"):
        looped = cycle([["ref", 0]] * 20)
        with pytest.raises(RecursionError):
            repr(looped)
