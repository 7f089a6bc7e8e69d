"""Calls that find classes without naming them: through `__subclasses__()`, or in a registry."""

import os
import textwrap

import pytest
from environment import Site
from test_hybrid import run

from cluster_client import CannotTravel
from cluster_client._packing._pickling._program import packed

PLUGINS = """
import weakref

MADE = []
WEAK = weakref.WeakValueDictionary()

class Plugin:
    registry = {}

    def __init_subclass__(cls):
        Plugin.registry[cls.__name__] = cls
        MADE.append(cls)
        WEAK[cls.__name__] = cls

    @classmethod
    def names(cls):
        return list(cls.registry)

def made():
    return MADE
"""
FINDER = """
class Node:
    pass

def _below(kind):
    return kind.__subclasses__()

def find(kind):
    return _below(kind)
"""
DEFINITIONS = """
import abc, dataclasses, enum, gc, json, weakref, acme_finder, acme_plugins
from acme_finder import Node
from acme_plugins import Plugin

class Model(abc.ABC):
    registry = []

    def __init_subclass__(cls):
        Model.registry.append(cls)

class Linear(Model):
    weight = 2

class Cubic(Model):
    weight = 5

class Spline(Cubic):
    weight = 7

class Shape:
    @classmethod
    def all(cls):
        return [it for kind in cls.__subclasses__() for it in (kind, *kind.all())]

@dataclasses.dataclass(slots=True)
class Square(Shape):
    side: int = 1

class Circle(Shape): pass
class Ring(Circle, Model): pass
class Root(Node): pass
class Leaf(Node): pass
class Reader(Plugin): pass
class Writer(Plugin):
    @classmethod
    def siblings(cls):
        return [*cls.registry]

class Colour(enum.Enum): pass
class Warm(Colour):
    RED = 1

class Overflow(ArithmeticError): pass
class Division(ZeroDivisionError): pass
class Encoder(json.JSONEncoder): pass

BY_NAME = weakref.WeakValueDictionary()

class Weak:
    by_name = weakref.WeakValueDictionary()
    by_class = weakref.WeakKeyDictionary()
    members = weakref.WeakSet()
    strong = dict()

    def __init_subclass__(cls):
        BY_NAME[cls.__name__] = Weak.by_name[cls.__name__] = Weak.strong[cls.__name__] = cls
        Weak.by_class[cls] = len(Weak.members)
        Weak.members.add(cls)

class First(Weak): pass
class Second(Weak): pass

ring = Ring()
INSTANCES = weakref.WeakSet([ring])
BASES = [ArithmeticError, json.JSONEncoder]
LIST = Cubic.__subclasses__
LISTS = {"errors": ZeroDivisionError.__subclasses__}

def below(kind):
    return [it for child in kind.__subclasses__() for it in (child, *below(child))]

def own(classes):
    return sorted(it.__name__ for it in classes if it.__module__ == "__main__")

def names(classes):
    return [it.__name__ for it in classes]

def imported():
    from acme_finder import Node as Base
    return names(Base.__subclasses__())

def extended():
    class Local(Circle): pass
    return names(Circle.__subclasses__())

gc.collect()
"""
CALLS = [
    "lambda: [it.weight for it in Model.__subclasses__() if it is not Ring]",
    "lambda: (Cubic.weight, names(Model.__subclasses__()), names(Cubic.__subclasses__()))",
    "lambda: names(Shape.all())",
    "lambda: names(getattr(Shape, '__subclasses__')())",
    "lambda: names(type.__subclasses__(Cubic))",
    "lambda: (Cubic.__subclasses__(), Shape.__subclasses__()[0](3), isinstance(1, Model))",
    "lambda kind=Cubic: names(kind.__subclasses__())",
    "lambda: [list(it) for it in Colour.__subclasses__()]",
    "lambda: (Spline.weight, names(Model.registry))",
    "lambda: (Leaf.__name__, names(Node.__subclasses__()))",
    "lambda: names(Node.__subclasses__())",
    "lambda: names(acme_finder.find(Cubic))",
    "imported",
    "lambda: (Writer.__name__, list(Plugin.registry))",
    "lambda: acme_plugins.Plugin.names()",
    "lambda: names(acme_plugins.MADE)",
    "lambda: names(acme_plugins.made())",
    "lambda: Writer.siblings()",
    "extended",
    "lambda: own(below(ArithmeticError))",
    "lambda: own(below(Exception))",
    "lambda: own(ArithmeticError.__subclasses__())",
    "lambda: own(type.__subclasses__(ArithmeticError) + getattr(ZeroDivisionError, '__subclasses__')())",
    "lambda: (Encoder.__name__, own(below(json.JSONEncoder)))",
    "lambda: own(below(json.JSONEncoder))",
    "lambda: [own(below(it)) for it in BASES]",
    "lambda: names(LIST())",
    "lambda: own(LISTS['errors']())",
    "lambda: (list(Weak.by_name), names(Weak.by_class), list(Weak.by_class.values()), own(Weak.members))",
    "lambda: (list(BY_NAME), list(Weak.strong))",
    "lambda: list(acme_plugins.WEAK)",
    "lambda: (gc.collect() * 0, len(INSTANCES))",
]


@pytest.fixture
def directory(state, tmp_path, monkeypatch):
    site = Site(tmp_path / "site-packages")
    site.install("acme_plugins", {"acme_plugins.py": PLUGINS})
    site.install("acme_finder", {"acme_finder.py": FINDER})
    monkeypatch.setenv("PYTHONPATH", str(site.directory), prepend=os.pathsep)
    monkeypatch.setenv("CLUSTER_RESUME_DIR", str(tmp_path / "store"))
    return tmp_path


def test_devices_find_the_same_classes_in_the_same_order(directory):
    body = f"""
        import site
        from cluster_client import ClusterExecutor
        # The test server's device installs no packages.
        with ClusterExecutor(initializer=site.addsitedir, initargs=[{str(directory / "site-packages")!r}]) as pool:
            for call in {", ".join(CALLS)}:
                print(pool.submit(call).result())
                print(call())
    """
    output, messages = run(directory, body, definitions=DEFINITIONS)
    assert len(output) == 2 * len(CALLS) and output[::2] == output[1::2] and "DeviceDiffers" not in messages, messages


def test_subclass_that_is_defined_between_two_calls_is_found(pool):
    class Model:
        pass

    def count():
        return len(Model.__subclasses__())

    subclasses = []
    for expected in range(3):
        assert pool.submit(count).result() == expected
        subclasses.append(type(f"Model{expected}", (Model,), {}))


def test_subclasses_are_sent_only_to_code_that_lists_them():
    class Model:
        pass

    class Confidential(Model):
        pass

    assert packed(lambda: Model()).classes == [Model]
    assert packed(lambda: Model.__subclasses__()).classes == [Model, Confidential]


def test_builtin_class_that_code_only_calls_or_catches_brings_no_subclasses():
    class Confidential(LookupError):
        pass

    def find(kind: LookupError) -> LookupError:
        try:
            return isinstance(kind, (LookupError, int)) or LookupError(kind.__subclasses__())
        except LookupError:
            raise LookupError from None

    assert packed(find).classes == []


def test_method_that_lists_subclasses_is_refused_as_an_argument(pool):
    class Model:
        pass

    with pytest.raises(CannotTravel, match=r"Model.__subclasses__"):
        pool.submit(lambda method: method(), Model.__subclasses__).result()


def test_subclass_that_cannot_be_sent_is_an_error_that_names_the_cause(pool):
    class Model:
        pass

    sourceless = type("Slotted", (Model,), {"__slots__": ()})
    with pytest.raises(CannotTravel, match=rf"`Model.__subclasses__\(\)`.* {sourceless.__name__} is not available"):
        pool.submit(lambda: len(Model.__subclasses__())).result()


@pytest.mark.parametrize("options", [[], ["--no-hybrid"]], ids=["locally", "on a device"])
def test_subclasses_are_inputs_for_resuming(directory, state, options):
    if not options:
        state.workers = []
    definitions = """
        class Model: pass
        def total(): return time.sleep(0.06) or sum(it.weight for it in Model.__subclasses__())
    """
    body = "with multiprocessing.Pool(1) as pool: print(pool.apply(total))"
    outcomes = []
    for weights in [2], [2], [3], [3, 5]:
        subclasses = "".join(f"class Model{n}(Model): weight = {it}\n" for n, it in enumerate(weights))
        script = textwrap.dedent(definitions) + subclasses
        output, messages = run(directory, body, "--ignore-changes", *options, definitions=script)
        outcomes.append((output, "Reused 1 of 1" in messages))
    assert outcomes == [(["2"], False), (["2"], True), (["3"], False), (["8"], False)]
