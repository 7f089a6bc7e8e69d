"""Code means on a device what it means here: annotations, namespaces, names in strings, the objects of libraries."""

import abc
import ctypes
import dataclasses
import datetime
import enum
import functools
import inspect
import math
import multiprocessing
import os
import queue
import sys
import threading
import types
import typing
import warnings
from dataclasses import MISSING
from fractions import Fraction
from multiprocessing import shared_memory
from os import environ
from pathlib import Path
from subprocess import run

import pytest
from device import call
from helpers import text as helper_text

from cluster_client import CannotTravel, Cluster, ClusterExecutor, DeviceDiffers
from cluster_client._packing._pickling._program import packed

SECRET = "-".join(["never", "sent"])
LIMIT = 7
FACTOR = 3
Amount = typing.NewType("Amount", int)
Number = typing.TypeVar("Number", bound=float)


def same_there(pool, *functions):
    with warnings.catch_warnings():
        warnings.simplefilter("error", DeviceDiffers)
        futures = [pool.submit(it) for it in functions]
        assert [it.result() for it in futures] == [it() for it in functions]


def is_sent(function, value=SECRET):
    return value.encode() in packed(function).payload


class Unit:
    pass


class Fields(type):
    def __new__(cls, name, bases, namespace):
        return super().__new__(cls, name, bases, {**namespace, "seen": list(namespace.get("__annotations__", ()))})


@dataclasses.dataclass
class Row(typing.Generic[Number]):
    count: int
    day: datetime.date
    share: Fraction | None
    amount: Amount
    value: Number
    rest: "list[Row]"
    kind: typing.Literal["SECRET"]
    limited: typing.Annotated[int, LIMIT, "SECRET"]
    __hidden: typing.ClassVar[int] = 1


class Form(metaclass=Fields):
    name: str

    def check(self, unit: Unit) -> "Form": ...


def logged(function):
    @functools.wraps(function)
    def wrapper(*arguments):
        return function(*arguments)

    return wrapper


@logged
def convert(value: Fraction, unit: Unit = None, *more: "datetime.time") -> list[Unit]:
    """Converts."""


def hints(subject):
    found = typing.get_type_hints(subject, include_extras=True)
    return {name: [repr(inner) for inner in typing.get_args(it) or [it]] for name, it in found.items()}


class Shape:
    @functools.singledispatchmethod
    def area(self, _):
        return "other"

    @area.register
    def _(self, side: Fraction):
        return side**2


def test_annotations_are_evaluated_on_devices(pool):
    class Inner:
        pass

    @dataclasses.dataclass
    class Outer:
        one: Inner
        many: list[Inner]

    def inside():
        @dataclasses.dataclass
        class Made:
            day: datetime.timedelta

        return dataclasses.fields(Made)[0].type.__name__

    def replaced(x): ...

    replaced.__annotations__ = {"x": Unit}
    same_there(
        pool,
        lambda: [it.type in (int, Number) or isinstance(it.type, str) for it in dataclasses.fields(Row)],
        lambda: (hints(Row), hints(Form.check), Form.seen, Number.__bound__ is float),
        lambda: (hints(convert), list(inspect.signature(convert).parameters), convert.__doc__),
        lambda: (convert.__annotations__["value"].__name__, convert.__annotations__["more"]),
        lambda: [it.type == other for it, other in zip(dataclasses.fields(Outer), (Inner, list[Inner]))],
        lambda: (Shape().area(Fraction(1)), Shape().area(1), replaced.__annotations__["x"].__name__),
        inside,
    )
    assert not is_sent(Row)


def test_classes_of_attrs_have_their_types_and_converters(tmp_path):
    attrs = pytest.importorskip("attrs")

    @attrs.define
    class Order:
        day: datetime.date
        count: int = attrs.field(converter=int, default=LIMIT)

    found = call(tmp_path, lambda: [attrs.fields(Order).day.type.__name__, Order(None, "3").count])
    assert found == ["date", 3]


class Connection:
    handle = None


Connection.handle = threading.Event()


class Checker:
    def check(self):
        return pytest.approx(1)


def typed(number: int, a: Connection = None, b: Checker = None, c: pytest.Item = None):
    return number, list(inspect.signature(typed).parameters)


def test_annotations_do_not_keep_a_function_from_travelling(tmp_path):
    assert packed(typed).needs.modules == {}
    assert call(tmp_path, typed, 1) == list(typed(1))


SCRIPT = """
import dataclasses, typing, decimal, cluster_client

@dataclasses.dataclass
class Node:
    price: decimal.Decimal
    next: {node} = None
    total: typing.ClassVar[int] = 0

class Leaf: ...

def work(node: Node, leaf: Leaf = None) -> decimal.Decimal:
    hints = typing.get_type_hints(Node), typing.get_type_hints(work)
    price = dataclasses.fields(Node)[0].type
    return [price == "decimal.Decimal", len(dataclasses.fields(Node)), hints[0]["next"] == Node | None,
            hints[1]["leaf"] in (Leaf, Leaf | None) if leaf else "Leaf" in repr(hints[1]), __file__[-9:], __doc__]

assert cluster_client.ClusterExecutor().submit(work, Node(1)).result() == work(Node(1)), work(Node(1))
"""


def run_script(python, account, file):
    source = str(Path(__file__).parents[1] / "src")
    variables = {"CLUSTER_HOST": account["url"], "CLIENT_API_KEY": account["key"], "PYTHONPATH": source}
    run([python, file], env=os.environ | variables, check=True)


@pytest.mark.slow
def test_postponed_annotations_stay_text(account, tmp_path):
    script = '"""Text."""\nfrom __future__ import annotations' + SCRIPT.format(node="Node | None")
    (tmp_path / "script.py").write_text(script)
    run_script(sys.executable, account, tmp_path / "script.py")


@pytest.mark.interpreters
@pytest.mark.parametrize("version", ["3.10", "3.14"])
def test_annotations_of_the_oldest_and_the_newest_python(account, tmp_path, python, version):
    (tmp_path / "script.py").write_text(SCRIPT.format(node="Node | None" if version == "3.14" else "'Node | None'"))
    run_script(python, account, tmp_path / "script.py")


def step_double(n):
    return 2 * n


def step_scale(n):
    return FACTOR * n


def shift(n):
    return n + LIMIT


def upload():
    return SECRET


class Account:
    key = SECRET


def by_name(name, *arguments):
    found = globals().get(name)
    return found(*arguments) if found else None


def test_globals_that_strings_name_are_sent(pool):
    def select(frame):
        condition = "size > @LIMIT and mail != 'me@SECRET'"
        return frame.query(condition)

    def assigned():
        exec("global ASSIGNED; ASSIGNED = FACTOR", globals())
        globals()["OTHER"] = 1
        return ASSIGNED + OTHER  # noqa: F821

    same_there(
        pool,
        lambda: (globals()["LIMIT"], globals().get("FACTOR"), "Amount" in globals(), globals().get("nothing")),
        lambda: (eval("LIMIT + math.floor(shift(1))"), eval(f"{2} * FACTOR"), eval("helper_text.ELLIPSIS")),
        lambda: (getattr(sys.modules[__name__], "LIMIT"), sys.modules[__name__].FACTOR),  # noqa: B009
        lambda: [globals()[f"step_{it}"](2) for it in ("double", "scale")],
        lambda: ("{LIMIT}".format(**globals()), eval("FACTOR + one", {**globals(), "one": 1})),
        lambda: [globals()[it](1) for it in ("shift", "step_scale")],
        assigned,
    )

    def commented(name):
        """Does not upload, or call upload()."""
        return by_name(name) or "no upload"

    assert not is_sent(commented)
    assert b"LIMIT\x94K\x07" in packed(select).payload
    for function in (select, by_name, lambda row: row["SECRET"], lambda: print("@SECRET"), lambda: eval("SECRET", {})):
        assert not is_sent(function)
    assert is_sent(lambda: eval("SECRET")) and math.pi and helper_text


def test_computed_names_find_functions_and_doubt_values(pool):
    with warnings.catch_warnings():
        warnings.simplefilter("error", DeviceDiffers)
        assert list(pool.map(by_name, ["step_double", "nothing"], [1] * 2)) == [2, None]
        assert type(pool.submit(lambda name: by_name(name.title()), "unit").result()) is Unit
    with pytest.raises(DeviceDiffers, match="global `SECRET` of test_meaning"):
        pool.submit(lambda name: globals().get(name), "SECRET").result()
    with pytest.raises(DeviceDiffers, match="global `FACTOR`"):
        pool.submit(lambda name: getattr(sys.modules[__name__], name, 0), "FACTOR").result()
    with pytest.raises(DeviceDiffers, match="went through the globals"):
        pool.submit(lambda: [it for it in globals() if it.startswith("step_")]).result()
    for function, argument in (lambda it: eval(it), "SECRET"), (by_name, "upload"):
        error = pool.submit(function, argument).exception()
        assert isinstance(error, NameError) and "global `SECRET`" in error.__notes__[0]


def test_search_for_computed_names_is_repeated_only_after_a_change(pool):
    space = {}
    exec("def find(text):\n    return eval(text)\ndef one(n=1):\n    return n", space)
    assert packed(space["find"]).payload is packed(space["find"]).payload

    def found():
        return pool.submit(space["find"], "one(), len(Box.kinds)").result()

    space["Box"] = type("Box", (), {"kinds": [int]})
    assert found() == (1, 1)
    space["Box"].kinds.append(str)
    assert found() == (1, 2)
    space["one"] = lambda: 2
    assert found() == (2, 2)


def test_cluster_does_not_search_for_computed_names(account):
    with Cluster(**account) as cluster:
        assert cluster.submit(by_name, "step_double", 1).result() is None
        assert list(cluster.map(by_name, ["step_double"], [1])) == [None]


def test_namespaces_stay_separate(pool):
    spaces = [{"FACTOR": 10}, {"FACTOR": 100, "__name__": "math"}]
    for space in spaces:
        exec("def scaled(n):\n    return n * FACTOR", space)
    first, second = (it["scaled"] for it in spaces)
    count = 0

    class Counter:
        def add(self):
            global LAST
            nonlocal count
            LAST = count = count + 1
            return __name__

    same_there(
        pool,
        lambda: (first(1), second(1), FACTOR, first.__globals__ is not second.__globals__),
        lambda: (Counter().add(), LAST > 0),
        lambda: (Path(__file__).name, __doc__, Path(helper_text.__file__).name),
    )
    assert pool.submit(lambda: __file__).result() == __file__


def test_dynamically_created_modules_are_sent(tmp_path, monkeypatch):
    made = types.ModuleType("made_by_code")
    exec("RATE = 4\ndef rated(n):\n    return n * RATE", vars(made))
    monkeypatch.setitem(sys.modules, made.__name__, made)

    def work():
        try:
            import helpers.missing  # noqa: F401
        except ImportError:
            return made.rated(2)

    assert call(tmp_path, work) == 8


NAMES = []
KINDS = {}


def registered(kind):
    NAMES.append(kind.__name__)
    KINDS[kind.__name__] = kind
    return kind


@registered
class Plugin:
    members: typing.ClassVar = []

    def __init_subclass__(cls):
        cls.members.append(cls.__name__)
        NAMES.append(math.floor(1.5))


class Extension(Plugin):
    pass


class Sized(abc.ABC):  # noqa: B024
    pass


Sized.register(tuple)


def test_registration_side_effects_are_not_repeated(pool):
    made = dataclasses.make_dataclass("Made", [("x", int), ("y", list, dataclasses.field(default_factory=list))])
    same_there(
        pool,
        lambda: (list(KINDS), NAMES, Extension.members),
        lambda: (Extension.members, NAMES, KINDS["Plugin"] is Plugin),
        lambda: (isinstance((), Sized), made(1)),
    )


class Nothing:
    def __reduce__(self):
        return "NOTHING"


NOTHING = Nothing()


def test_classes_keep_the_variables_of_their_definition(pool):
    def made(slots):
        item = typing.TypeVar("item")

        class Local(typing.Generic[item]):
            __slots__ = slots

        return Local

    class Level(enum.Enum):
        LOW = 1

    earlier, local, space = Level, made(["a"]), {}

    class Level(enum.Enum):
        LOW = 2

    exec("class Typed:\n    def __len__(self):\n        return 4", space)
    typed = space["Typed"]
    same_there(pool, lambda: (earlier.LOW.value, Level.LOW.value, local.__slots__, len(typed())))
    assert pool.submit(lambda it: it is NOTHING, NOTHING).result()


def test_global_objects_of_libraries_are_not_copied(pool, monkeypatch):
    monkeypatch.setenv("CLUSTER_TEST_VALUE", SECRET)
    stream = sys.stderr
    same_there(pool, lambda: (MISSING is dataclasses.MISSING, environ is os.environ, stream is sys.stderr))
    assert not is_sent(lambda: environ)


def keep(*locks):
    global KEPT
    KEPT = locks


def test_locks_in_initargs_are_locks_of_each_interpreter(account):
    lock = multiprocessing.Lock()

    def work():
        with lock, KEPT[1], KEPT[1], KEPT[2]:
            return lock is KEPT[0], lock.acquire(block=False), KEPT[2].acquire(timeout=0.1)

    locks = (lock, multiprocessing.RLock(), threading.Lock())
    with ClusterExecutor(**account, initializer=keep, initargs=locks) as pool:
        assert pool.submit(work).result() == (True, False, False)
        assert "initargs=" in str(pool.submit(keep, threading.Lock()).exception())


def test_shared_objects_are_refused_with_their_alternative(pool, account):
    memory = shared_memory.SharedMemory(create=True, size=8)
    try:
        with multiprocessing.get_context("spawn").Manager() as manager:
            for shared, words in [
                (multiprocessing.Queue(), "a queue.*Return the data"),
                (queue.Queue(), "a queue.*Return the data"),
                (multiprocessing.Pipe()[0], "a pipe.*Return the data"),
                (manager.dict(), "Manager.*Return the data"),
                (multiprocessing.Value("i"), "Value or Array.*Pass its content"),
                (multiprocessing.RawArray(ctypes.c_int, 3), "shared memory.*Pass its content"),
                (multiprocessing.RawValue(ctypes.c_int), "shared memory.*Pass its content"),
                (memory, "shared memory.*Pass its content"),
                (multiprocessing.Event(), "an event.*futures"),
                (multiprocessing.Semaphore(2), "a semaphore.*max_workers"),
            ]:
                for future in pool.submit(keep, shared), pool.submit(lambda it=shared: it):
                    with pytest.raises(CannotTravel, match=words):
                        future.result()
                with pytest.raises(CannotTravel, match=words):
                    ClusterExecutor(**account, initializer=keep, initargs=(shared,))
        view = pytest.importorskip("numpy").ndarray(8, "u1", memory.buf)
        with pytest.raises(CannotTravel, match="an array in shared memory"):
            packed(lambda: view.fill(1))
    finally:
        view = None
        memory.close()
        memory.unlink()
