"""Functions arrive with all that they use: programs run in a Python of their own, as on a device."""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import enum
import functools
import math
import os.path
import re
import sqlite3
import subprocess
import sys
import threading
import traceback
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, ClassVar

import pytest
from device import Device, args_of, call
from helpers import shapes
from helpers.text import shortened

from cluster_client import CannotTravel, RemoteError
from cluster_client._packing._pickling._libraries import Mode
from cluster_client._packing._pickling._program import packed, program

LIMIT = 3
TABLE: dict[Any, Any] = {"a": 1, 2: ("b", frozenset("c")), "pattern": re.compile("x+")}
Point = collections.namedtuple("Point", "x y", defaults=[7])


def above(number: float) -> bool:
    return number > LIMIT


def checked(number: float, factor: int = LIMIT) -> list[Any]:
    return [above(number), factor, math.floor(number)]


def test_helpers_constants_imports_and_defaults_are_sent(tmp_path: Path) -> None:
    assert call(tmp_path, checked, 3.5) == [True, 3, 3]
    assert call(tmp_path, checked, 2, factor=8) == [False, 8, 2]


def from_table() -> list[Any]:
    first, second = TABLE[2]
    return [TABLE["a"], first, sorted(second), TABLE["pattern"].match("xxy")[0], Point(1)]


def test_global_values_arrive_unchanged(tmp_path: Path) -> None:
    assert call(tmp_path, from_table) == [1, "b", ["c"], "xx", [1, 7]]


def test_lambdas_on_one_line_are_distinguished(tmp_path: Path) -> None:
    offset = 10
    pair = (lambda x: x + offset, lambda x: x - offset)
    assert [call(tmp_path, it, 1) for it in pair] == [11, -9]
    longer = lambda x, y=offset, *, z=(  # noqa: E731
        offset * 2
    ): [x,
        y, z]  # fmt: skip
    assert call(tmp_path, longer, 1) == [1, 10, 20]


def counter(start: int) -> Callable[[], int]:
    def count(by: int = start + 1) -> int:
        nonlocal start
        start += by
        return start

    return count


def even(number: int) -> bool:
    return number == 0 or odd(number - 1)


def odd(number: int) -> bool:
    return number != 0 and even(number - 1)


def test_closures_and_recursion(tmp_path: Path) -> None:
    def factorial(n: int) -> int:
        return n * factorial(n - 1) if n else 1

    assert call(tmp_path, factorial, 5) == 120
    assert call(tmp_path, counter(5)) == 11
    assert call(tmp_path, even, 7) is False


@functools.lru_cache(maxsize=100)
def fibonacci(n: int) -> int:
    return n if n < LIMIT - 1 else fibonacci(n - 1) + fibonacci(n - 2)


def doubled(function: Callable[..., int]) -> Callable[..., int]:
    @functools.wraps(function)
    def twice(*arguments: int) -> int:
        return 2 * function(*arguments)

    return twice


@doubled
def third(n: int) -> int:
    return n * LIMIT


@contextlib.contextmanager
def noted(notes: list[str]) -> Iterator[None]:
    notes.append("in")
    yield
    notes.append("out")


def in_context() -> list[str]:
    notes: list[str] = []
    with noted(notes):
        notes.append("within")
    return notes


def test_decorated_functions(tmp_path: Path) -> None:
    assert call(tmp_path, fibonacci, 80) == 23416728348467685
    assert call(tmp_path, third, 5) == 30
    assert call(tmp_path, in_context) == ["in", "within", "out"]
    assert call(tmp_path, depth, [1, [2, [3]]]) == 3


@functools.singledispatch
def depth(_: object) -> int:
    return 0


@depth.register
def _(value: list) -> int:  # type: ignore[type-arg]
    return 1 + max(map(depth, value), default=0)


class Unit(enum.Enum):
    METRE = 1.0
    FOOT = 0.3048


@dataclasses.dataclass
class Length:
    amount: float
    unit: Unit = Unit.METRE
    known: ClassVar[int] = LIMIT

    def metres(self) -> float:
        return self.amount * self.unit.value

    def __add__(self, other: Length) -> Length:
        return Length(self.metres() + other.metres())


FOOT = Length(1, Unit.FOOT)


def test_classes_and_their_instances(tmp_path: Path) -> None:
    assert call(tmp_path, lambda: [(FOOT + Length(2)).metres(), len(dataclasses.fields(FOOT))]) == [2.3048, 2]
    assert call(tmp_path, FOOT.metres) == 0.3048
    assert call(tmp_path, Length.metres.__get__(Length(4))) == 4

    class Local:
        factor = LIMIT

        def times(self, n: int) -> int:
            return n * self.factor * scale

    scale = 10
    assert call(tmp_path, lambda: Local().times(2)) == 60


def area_of_square(side: float) -> str:
    from helpers import units

    return units.square_metres(shapes.rectangle(side, side)) + shortened("abcdef")


def test_only_the_used_parts_of_own_modules_are_sent(tmp_path: Path) -> None:
    assert call(tmp_path, area_of_square, 3) == "9 m²abc…"
    # The module also imports a package that no device has.
    assert packed(area_of_square).needs.modules == {}


def test_builtin_and_standard_library_functions_are_called(tmp_path: Path) -> None:
    assert call(tmp_path, math.sqrt, 9) == 3
    assert call(tmp_path, str.upper, "a") == "A"
    assert call(tmp_path, os.path.basename, "a/b") == "b"
    assert call(tmp_path, functools.partial(checked, factor=1), 4) == [True, 1, 4]
    assert call(tmp_path, functools.partial(int, base=2), "101") == 5


class Trouble(Exception):
    pass


def troubled(kind: str) -> None:
    if kind == "own":
        raise Trouble("no luck", 3)
    {"a": 1}[kind]


def test_exceptions_come_back_with_the_lines_of_the_users_file(tmp_path: Path) -> None:
    with pytest.raises(KeyError) as caught:
        call(tmp_path, troubled, "b")
    assert caught.value.args == ("b",)
    shown = "".join(traceback.format_exception(caught.value))
    line = troubled.__code__.co_firstlineno + 3
    assert f'{__file__}", line {line}, in troubled' in shown
    assert '{"a": 1}[kind]' in shown
    assert "<cluster_client." not in shown and "job.py" not in shown
    # Devices do not learn the file's directory.
    assert bytes(Path(__file__).parent) not in packed(troubled).payload
    with pytest.raises(RemoteError, match=r"Trouble: \('no luck', 3\)") as other:
        call(tmp_path, troubled, "own")
    assert other.value.type == "Trouble"


def test_file_not_found_error_keeps_its_filename(tmp_path: Path) -> None:
    with pytest.raises(FileNotFoundError, match=r"'/gone/prices\.csv'") as caught:
        call(tmp_path, lambda: open("/gone/prices.csv"))  # noqa: PTH123, SIM115
    assert caught.value.filename == "/gone/prices.csv"


def test_failing_call_spares_the_others_of_its_item(tmp_path: Path) -> None:
    with contextlib.closing(Device(tmp_path)) as device:
        args = args_of(packed(math.sqrt))
        line = device.run(program(frozenset()), args, [0, None, [[4], {}], [[-1], {}], [[9], {}]])
    values, errors, *_ = line["value"]
    assert values == [2, None, 3]
    assert errors["1"]["type"] == "ValueError"


def test_imports_are_at_the_top_level_of_the_program() -> None:
    imports = packed(lambda: os.fspath(re.escape("a"))).needs.imports
    assert {"os", "re"} <= imports
    assert f"\n_environment.import_with({{}}, {sorted(imports)})" in program(frozenset(imports))


LOG = open(__file__)  # noqa: SIM115, PTH123
SETTINGS = {"databases": [None, sqlite3.connect(":memory:", check_same_thread=False)]}


def logged() -> str:
    return LOG.readline()


def test_the_advice_for_a_file_open_for_writing_is_to_return_its_text(tmp_path):
    with (tmp_path / "log").open("wb") as log, pytest.raises(CannotTravel, match="Return what the function would"):
        packed(lambda: log.write(b"a"), Mode.CLUSTER)


def test_unpicklable_value_is_named_in_the_error() -> None:
    lock = threading.Lock()
    local = LOG

    async def later() -> None: ...

    for function, words in [
        (lambda: logged(), "lambda cannot travel: it uses `logged`, which uses `LOG`, an open file"),
        (lambda: local.read(), "it uses `local`, an open file (TextIOWrapper). Read it here"),
        (lambda: SETTINGS, "uses `SETTINGS`, which uses ['databases'], which uses [1], a database connection"),
        (lambda: lock, "`lock`, a lock"),
        (later, "asynchronous"),
        (eval("adbmal"[::-1] + ": 1"), "source"),
    ]:
        with pytest.raises(CannotTravel) as caught:
            packed(function, Mode.CLUSTER)
        assert words in str(caught.value), str(caught.value)
    with pytest.raises(CannotTravel, match="is not a function"):
        packed(3)  # type: ignore[arg-type]


def test_needed_packages_are_listed_with_their_users() -> None:
    def own() -> Any:
        import _pytest.outcomes

        return pytest.approx(1), _pytest.outcomes

    assert packed(own).needs.modules == {
        "pytest": "test_needed_packages_are_listed_with_their_users.<locals>.own()",
        "_pytest": "test_needed_packages_are_listed_with_their_users.<locals>.own()",
    }


def test_caller_does_not_load_the_code_of_devices(state, tmp_path):
    script = """
import sys
from cluster_client import ClusterExecutor
with ClusterExecutor() as pool:
    print(pool.submit(lambda: "cluster_client._device" in sys.modules).result())
print("cluster_client._device" in sys.modules)
"""
    (tmp_path / "script.py").write_text(script)
    assert subprocess.check_output([sys.executable, "script.py"], cwd=tmp_path, timeout=60).split() == [
        b"True",
        b"False",
    ]
