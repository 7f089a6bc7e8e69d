"""`ClusterExecutor`: values, functions, classes, exceptions and output. Uses real devices where there are some."""

import collections
import concurrent.futures
import dataclasses
import enum
import errno
import functools
import http
import json
import logging
import math
import os
import random
import subprocess
import sys
import threading
import traceback
import typing
import warnings
import xml.dom.minidom
from concurrent.futures.process import BrokenProcessPool
from pathlib import Path
from random import random as draw

import pytest
from values import Mood, Pair, Plain, Point, check_round_trips, same

from cluster_client import CannotTravel, ClusterExecutor, InterpreterCrashed, RemoteError

T = typing.TypeVar("T")


def echo(value):
    return value


def test_random_nested_values_come_back_as_they_were_sent(pool):
    check_round_trips(pool)


@pytest.mark.interpreters
@pytest.mark.parametrize("version", ["3.10", "3.14", "3.15"])
def test_values_round_trip_from_old_and_new_pythons(account, python):
    tests = Path(__file__).parent
    environment = {
        **os.environ,
        "CLUSTER_HOST": account["url"],
        "CLIENT_API_KEY": account["key"],
        "PYTHONPATH": os.pathsep.join((str(tests), str(tests.parent / "src"))),
    }
    code = "import cluster_client, values; values.check_round_trips(cluster_client.ClusterExecutor())"
    subprocess.run([python, "-c", code], env=environment, check=True)


def test_globals_persist_only_between_calls_with_equal_definitions(state, monkeypatch):
    def count():
        STARTS.append(0)
        return len(STARTS)

    with ClusterExecutor() as pool:
        assert [pool.submit(count).result() for _ in range(2)] == [1, 2]
        assert pool.submit(lambda: STARTS).result() == []
        monkeypatch.setitem(globals(), "STARTS", [0] * 10)
        assert pool.submit(count).result() == 11


def made(number):
    return [collections.Counter([7, 7]), {1: "number", "1": "text"}, -math.inf, Pair(1, 2), Mood.CALM, Point(1, 2.5)][
        number
    ]


def test_values_that_a_device_makes_have_the_callers_classes(pool):
    assert same(list(pool.map(made, range(6))), [made(number) for number in range(6)])
    assert pool.submit(lambda it: isinstance(it, Point) and it.moved(), Point(1, 2)).result() == Point(2, 2)
    assert pool.submit(echo, http.HTTPStatus.OK).result() is http.HTTPStatus.OK


def test_large_values(pool):
    floats = pool.submit(lambda count: [n / 7 for n in range(count)], 200_000).result()
    assert floats == [n / 7 for n in range(200_000)]
    blobs = [random.randbytes(size) for size in (0, 5_000, 250_000, 3_000_000)]
    assert list(pool.map(lambda it: it[::-1], blobs)) == [it[::-1] for it in blobs]


def test_each_call_gets_its_own_copy(pool):
    def grown(members):
        members.append(1)
        return members

    shared = []
    assert list(pool.map(grown, [shared] * 4, chunksize=4)) == [[1]] * 4
    assert list(pool.map(functools.partial(lambda it, _: grown(it), shared), range(4), chunksize=4)) == [[1]] * 4
    future = pool.submit(echo, shared)
    shared.append("later")
    assert future.result() == []


def test_unsupported_result_fails_only_its_call(pool):
    results = pool.map(lambda n: {"rows": [n, iter([]) if n == 2 else None]}, range(4), chunksize=4)
    assert [next(results), next(results)] == [{"rows": [0, None]}, {"rows": [1, None]}]
    with pytest.raises(CannotTravel, match=r"result\['rows'\]\[1\] has the type list_iterator"):
        next(results)


def test_unpicklable_call_fails_only_itself(pool):
    lock = threading.Lock()
    futures = [pool.submit(echo, 1), pool.submit(echo, {"a": lock}), pool.submit(lambda: lock), pool.submit(echo, 2)]
    assert [futures[0].result(), futures[3].result()] == [1, 2]
    assert "argument 1 of echo() cannot travel: it uses ['a'], a lock" in str(futures[1].exception())
    assert "it uses `lock`, a lock" in str(futures[2].exception())
    for bad in (lock, lambda: lock):
        results = pool.map(callable, [abs, 0, bad, 1], chunksize=4)
        assert [next(results), next(results)] == [True, False]
        with pytest.raises(CannotTravel, match="This is in call 2"):
            next(results)


RATE = 1


class Settings:
    rate = 1
    derived = RATE * 2
    here = open(__file__).name  # noqa: PTH123, SIM115
    gone = True
    guard = threading.Lock()

    class Inner:
        level = 1

    def describe(self, rate=RATE):
        return "original", rate

    @classmethod
    def current(cls):
        return cls.rate, cls.derived, cls.Inner.level, cls.here, hasattr(cls, "gone"), getattr(cls, "added", None)

    @property
    def double(self):
        return self.rate * 2


def report():
    return Settings.current(), Settings().describe(), Settings().double, RATE


def test_definitions_are_captured_at_submission(pool, monkeypatch):
    before = report()
    first = pool.submit(report)
    monkeypatch.setitem(globals(), "RATE", 5)
    assert pool.submit(report).result() == report() != before
    monkeypatch.setattr(Settings, "rate", 10)
    monkeypatch.setattr(Settings.Inner, "level", 3)
    monkeypatch.setattr(Settings, "added", [1], raising=False)
    monkeypatch.delattr(Settings, "gone")
    monkeypatch.setattr(Settings, "describe", lambda _: "patched")
    monkeypatch.setattr(Settings, "double", property(lambda _: -1))
    assert pool.submit(report).result() == report()
    assert first.result() == before
    monkeypatch.undo()
    assert pool.submit(report).result() == before
    assert type(pool.submit(Settings.Inner).result()) is Settings.Inner


@dataclasses.dataclass(frozen=True, slots=True)
class Box(typing.Generic[T]):
    content: T
    tags: list = dataclasses.field(default_factory=list)


class Planet(enum.Enum):
    EARTH = (6.0, 6.4)

    def __init__(self, mass, radius):
        self.density = mass / radius**3


class Row(typing.NamedTuple):
    name: str
    size: int = 0


def test_generic_enum_and_dynamic_classes_are_sent(pool):
    made_by_call = type("Made", (Plain,), {"size": 3, "twice": lambda self: self.size * 2})
    colour = enum.Enum("Colour", "RED GREEN")
    assert pool.submit(lambda: (Box(1), Planet.EARTH, Row("a"))).result() == (Box(1), Planet.EARTH, Row("a"))
    assert pool.submit(lambda: (made_by_call().twice(), colour.GREEN)).result() == (6, colour.GREEN)


def test_lambdas_cached_functions_and_bound_methods_are_sent(pool):
    steps = [lambda n: math.sqrt(n), lambda n: n + 1]
    assert [pool.submit(step, 9).result() for step in steps] == [3, 10]
    assert list(pool.map(lambda step: step(16), steps)) == [4, 17]
    assert pool.submit(functools.lru_cache(echo), 3).result() == 3
    assert pool.submit(lambda: xml.dom.minidom.parseString("<a/>").firstChild.tagName).result() == "a"
    assert len(set(pool.map(lambda _: draw(), range(8)))) == 8
    assert len({pool.submit(draw).result() for _ in range(3)}) == 3


def test_closures_share_their_variables(pool):
    count = 0

    def increase():
        nonlocal count
        count += 1

    assert pool.submit(lambda: (increase(), count)[1]).result() == 1


def test_an_optional_import_may_be_missing(pool):
    def has_it():
        try:
            import tkinter.missing  # noqa: F401
        except ImportError:
            return False
        return True

    assert pool.submit(has_it).result() is False


class BadRow(ValueError):
    def __init__(self, row, *, reason):
        super().__init__(f"row {row}: {reason}")
        self.row = row


def fail(number):
    if number == 0:
        raise BadRow(7, reason="no price")
    if number == 1:
        json.loads("{")
    if number == 2:
        return {}[1, 2]
    if number == 3:
        b"a\xff".decode()
    if number == 4:
        raise FileNotFoundError(2, "No such file", "/gone/prices.csv")
    raise ValueError("bad columns", ["a"])


@pytest.mark.parametrize("number", range(6))
def test_exceptions_have_their_class_arguments_and_traceback(pool, number):
    remote = pool.submit(fail, number).exception()
    with pytest.raises(type(remote)) as local:
        fail(number)
    assert (type(remote), remote.args, str(remote)) == (local.type, local.value.args, str(local.value))
    assert vars(remote) == vars(local.value)
    shown = "".join(traceback.format_exception(remote))
    assert f'{__file__}", line' in shown and "cluster_client._device._runner" not in shown


def test_a_local_file_that_a_device_lacks_is_explained(pool):
    def read(path):
        raise FileNotFoundError(44, "No such file or directory", path)

    error = pool.submit(read, __file__).exception()
    assert error.errno == errno.ENOENT
    assert "Devices cannot read your files" in error.__notes__[0]


def test_unknown_exception_class_falls_back_to_a_base(pool):
    def unknown(base):
        raise type("Trouble", (base,), {})("own")

    assert repr(pool.submit(unknown, IndexError).exception()) == "IndexError('Trouble: own')"
    assert str(pool.submit(unknown, Exception).exception()) == "Trouble: own"
    assert isinstance(pool.submit(sys.exit, 3).exception(), RemoteError)
    assert pool.submit(lambda: ValueError(1)).result().args == (1,)


def test_crashed_interpreter_is_named_and_replaced(real_pool):
    def own():
        raise RuntimeError("unreachable")

    for crash, cause in (os.abort, "RuntimeError"), (lambda: os._exit(3), r"exit\(3\)"):
        with pytest.raises(InterpreterCrashed, match=f"interpreter crashed on a device .*{cause}"):
            real_pool.submit(crash).result()
    assert type(real_pool.submit(own).exception()) is RuntimeError


def test_output_and_warnings_reach_the_caller(pool, capsys, monkeypatch):
    def talk(number):
        print(f"working on \x1b[2J{number}")
        sys.stderr.buffer.write(b"careful\n")
        warnings.warn("odd \x07input", RuntimeWarning, stacklevel=1)

    with pytest.warns(RuntimeWarning, match="^odd input$") as caught:
        pool.submit(talk, 1).result()
    [warning] = [it for it in caught if it.category is RuntimeWarning]
    assert (warning.filename, warning.lineno) == (__file__, talk.__code__.co_firstlineno + 3)
    assert capsys.readouterr() == ("working on [2J1\n", "careful\n")
    monkeypatch.setattr(logging.root, "handlers", [])
    for _ in range(2):
        pool.submit(lambda: logging.getLogger("sent").error("logged")).result()
        assert capsys.readouterr().err == "logged\n"


MODEL = None
STARTS = []
FACTOR = 1


class Cache:
    size = 0


def prepare(name):
    global MODEL
    MODEL = Plain(name=name)
    STARTS.append(FACTOR)
    Cache.size = 9


def predict(number):
    return MODEL.name, isinstance(MODEL, Plain), len(STARTS), Cache.size, number * FACTOR


def test_the_initializer_runs_once_and_its_variables_stay(account, monkeypatch):
    with ClusterExecutor(1, **account, initializer=prepare, initargs=("m",)) as pool:
        assert list(pool.map(predict, [1, 2])) == [("m", True, 1, 9, 1), ("m", True, 1, 9, 2)]
        monkeypatch.setitem(globals(), "FACTOR", 10)
        assert pool.submit(predict, 3).result() == ("m", True, 1, 9, 30)
        assert pool.submit(lambda: MODEL).result().name == "m"


def test_a_failing_initializer_fails_the_calls(state):
    with ClusterExecutor(initializer=fail, initargs=(0,)) as pool, pytest.raises(BrokenProcessPool) as caught:
        pool.submit(abs, 1).result()
    assert isinstance(caught.value.__cause__, BadRow)
    assert len(state.jobs) == 1


def test_compare_reports_the_first_difference_from_a_local_run(pool):
    assert pool.compare(lambda n: {"root": [math.sqrt(n), math.nan]}, 2)
    comparison = pool.compare(lambda: [1, sys.flags.isolated or sys.platform])
    assert not comparison and comparison.difference.startswith("result[1] ")


def test_arguments_of_the_constructor_are_checked(account):
    with pytest.raises(ValueError, match="greater than 0"):
        ClusterExecutor(0)
    with pytest.raises(TypeError, match="url="):
        ClusterExecutor("http://127.0.0.1:1")
    with pytest.raises(ValueError, match="omit tolerance"):
        ClusterExecutor(tolerance=0.1)
    assert isinstance(ClusterExecutor(4, **account), concurrent.futures.Executor)
