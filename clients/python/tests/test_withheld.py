"""Names in classes: those that cannot travel, those that a class binds again, and interned strings."""

import copyreg
import dataclasses
import enum
import importlib
import math
import queue
import subprocess
import sys
import typing
import venv
import xml

import pytest

from cluster_client import CannotTravel, Pool
from cluster_client._common import _remote
from cluster_client._packing._pickling._program import packed

MESSAGES = queue.Queue()
SIZES = {"sizes": ("small", "large")}
NEWER = """
lazy import json
lazy import email.mime.text
lazy import xml.dom.minidom
from math import factorial
from re import match
import sys, typing, warnings
T = typing.TypeVar("T", default=int)
from cluster_client import ClusterExecutor
with ClusterExecutor(url=sys.argv[1], key=sys.argv[2]) as pool:
    assert pool.submit(lambda: json.dumps([factorial(3), match("a", "ab")[0]])).result() == '[6, "a"]'
    assert pool.submit(lambda: xml.dom.minidom.parseString("<a/>").documentElement.tagName).result() == "a"
    assert pool.submit(lambda: email.mime.text.MIMEText("b").get_payload()).result() == "b"
    assert pool.submit(lambda: T.__default__ is int).result()
    MISSING = sentinel("MISSING")
    assert "needs Python 3.15" in str(pool.submit(lambda: MISSING is None).exception())
    def profile():
        import profiling
    for function in lambda: frozendict(), lambda: [*it for it in ()], lambda: bytearray().take_bytes(), profile:
        assert "Python 3.15" in pool.submit(function).exception().__notes__[0]
    assert not hasattr(pool.submit(lambda: bytearray().misspelled).exception(), "__notes__")
    with warnings.catch_warnings(action="error"):
        assert isinstance(pool.submit(warnings.warn, "no").exception(), UserWarning)
"""


class Table:
    math = math
    inbox = queue.Queue()

    def row(self, number):
        return self.math.sqrt(number)

    def rows(self):
        return Pool()

    def send(self):
        MESSAGES.put(1)

    def receive(self):
        return getattr(self, "inbox", None)

    def install(self):
        return venv.__name__

    def draw(self):
        import turtle

        return turtle

    def try_to_send(self):
        try:
            return self.send()
        except Exception:
            return None


def test_name_that_cannot_travel_fails_only_the_call_that_uses_it(pool):
    table = Table()
    assert pool.submit(table.row, 4).result() == 2
    assert pool.submit(lambda is_shown: MESSAGES.put(1) if is_shown else 3, False).result() == 3
    for method, words in {
        "rows": "`Pool`",
        "send": "`MESSAGES`, a queue",
        "receive": "`inbox`",
        "install": "venv",
    }.items():
        with pytest.raises(CannotTravel, match=words):
            pool.submit(getattr(table, method)).result()


def test_call_cannot_hide_its_use_of_such_a_name(real_pool):
    assert "`MESSAGES`, a queue" in str(real_pool.submit(Table().try_to_send).exception())


def test_refusal_skips_parts_that_only_point_back(pool):
    table = Table()
    table.parts, table.state = [{"owner": table}], {"rows": (it for it in ())}
    assert ".state, which uses ['rows'], a generator" in str(pool.submit(table.row, 1).exception())


def test_base_class_does_not_hide_its_module(pool, tmp_path, monkeypatch):
    (tmp_path / "Animal.py").write_text("LEGS = 4\nclass Animal:\n    eyes = 2\n")
    (tmp_path / "Dog.py").write_text(
        "import Animal\nclass Dog(Animal.Animal):\n    def legs(self): return Animal.LEGS\n"
    )
    (tmp_path / "Pet.py").write_text("import Animal\nclass Animal(Animal.Animal):\n    def kind(self): return Animal\n")
    monkeypatch.syspath_prepend(tmp_path)
    dog, pet = importlib.import_module("Dog").Dog(), importlib.import_module("Pet").Animal()
    assert pool.submit(lambda: (dog.legs(), pet.eyes, pet.kind() is type(pet))).result() == (4, 2, True)


def test_class_without_source_uses_the_reducer_of_its_metaclass(pool, monkeypatch):
    class Meta(type):
        pass

    def create(name):
        return Meta(name, (), {"weight": 2})

    monkeypatch.setitem(copyreg.dispatch_table, Meta, lambda it: (create, (it.__name__,)))
    assert pool.submit(getattr, create("Fitness")(), "weight").result() == 2


def test_methods_may_import_each_others_classes(pool, tmp_path, monkeypatch):
    for own, other in ("hen", "egg"), ("egg", "hen"):
        text = f"class Step:\n    def next(self):\n        from {other} import Step\n        return Step()\n"
        (tmp_path / f"{own}.py").write_text(text)
    monkeypatch.syspath_prepend(tmp_path)
    assert pool.submit(importlib.import_module("hen").Step().next).result().__module__ == "egg"


def test_constructor_of_an_enum_has_its_globals(pool):
    class Circle(enum.Enum):
        UNIT = 1

        def __init__(self, radius):
            self.area = math.pi * radius

    assert pool.submit(getattr, Circle.UNIT, "area").result() == math.pi


@pytest.mark.parametrize("slots", [False, True])
def test_defaults_of_a_dataclass_come_from_the_function_that_made_it(pool, slots):
    def make(weight, size, kind):
        @dataclasses.dataclass(slots=True)
        class Slotted:
            first: int = weight
            second: int = dataclasses.field(default=size)
            third: list = dataclasses.field(default_factory=kind)

        @dataclasses.dataclass
        class Plain:
            shared: typing.ClassVar[int] = size
            first: int = weight
            second: int = dataclasses.field(default=size)
            third: list = dataclasses.field(default_factory=kind)

        return Slotted if slots else Plain

    made = make(2, 3, list)
    assert pool.submit(lambda: dataclasses.astuple(made())).result() == (2, 3, [])


def test_module_several_levels_below_a_package_is_imported_although_the_caller_has_not_loaded_it(monkeypatch):
    """So it is after `lazy import xml.sax.xmlreader`, or if a package imports its parts on first use."""
    for name in "xml.sax", "xml.sax.xmlreader":
        monkeypatch.delitem(sys.modules, name, raising=False)
    assert packed(lambda: xml.sax.xmlreader.Locator()).needs.imports == {"xml", "xml.sax", "xml.sax.xmlreader"}
    assert "xml.sax" not in sys.modules


def test_syntax_error_on_a_device_opens_no_file(tmp_path):
    """The attempt would be reported with the advice to share the script."""
    (file := tmp_path / "script.py").write_text("on the disk")
    with pytest.raises(SyntaxError) as raised:
        _remote._compiled((str(file), 1, "def newer(): ?", False), ())
    assert (raised.value.filename, raised.value.text.strip()) == (str(file), "def newer(): ?")


def test_interned_strings_stay_interned(pool):
    built = "".join(["sm", "all"])

    def compare(default="large"):
        small, large = "small", "large"
        return SIZES["sizes"][0] is small, default is large, built is small

    assert pool.submit(compare).result() == compare() == (True, True, False)


@pytest.mark.interpreters
@pytest.mark.parametrize("version", ["3.15"])
@pytest.mark.usefixtures("real_pool")  # The test server would run the calls in this Python, which may be older.
def test_names_of_a_newer_python_are_translated_or_explained(account, python, tmp_path, monkeypatch):
    (tmp_path / "script.py").write_text(NEWER)
    monkeypatch.setenv("PYTHONPATH", f"{sys.modules['cluster_client'].__path__[0]}/..")
    subprocess.run([python, "-Xcontext_aware_warnings=1", tmp_path / "script.py", *account.values()], check=True)
