"""The source of `acme`, a library without an adapter. Its classes from `Label` on act on their attributes."""

LIBRARY = """
import codecs, collections, dataclasses, functools, os, re, types
from codecs import open as load

class Table(dict):
    def __init__(self, **members):
        super().__init__(members)
        self.source = "device"
        self.save = types.MethodType(save, self)
    def save(self):
        return open

def save(self): ...

class Code(str):
    __hash__ = str.__hash__
    def __eq__(self, other):
        return isinstance(other, str) and self.lower() == other.lower()
    @property
    def is_valid(self):
        return bool(re.match("[A-Z]+", self))

class Measure(float):
    def __repr__(self):
        return type(self).__name__ + "({})".format(self.original)

class Rows(list): ...
class Ordered(collections.OrderedDict): ...

class Span(collections.namedtuple("Span", "start end")):
    def length(self):
        return self.end - self.start

@dataclasses.dataclass
class Box:
    width: int
    def area(self):
        return _squared(self.width)

def _squared(number):
    return number * number

@dataclasses.dataclass(frozen=True, order=True, slots=True)
class Point:
    x: int
    note: str = dataclasses.field(default="", compare=False)

@dataclasses.dataclass(frozen=True, order=True)
class Size:
    width: int
    note: str = dataclasses.field(default="", compare=False)
    @property
    def double(self):
        return 2 * self.width

class Money:
    __slots__ = ("cents",)
    def __init__(self, cents):
        self.cents = cents
    def __eq__(self, other):
        return isinstance(other, Money) and self.cents == other.cents
    def __hash__(self):
        return hash(self.cents)
    def __add__(self, other):
        return Money(self.cents + other.cents)
    def __repr__(self):
        return f"Money({self.cents})"
    def __str__(self):
        return f"{self.cents / 100:.2f}"

class Options(dict):
    def __getattr__(self, name):
        if name not in self:
            raise AttributeError(name)
        return self[name]

class Rejected(ValueError):
    def __init__(self, field):
        self.field = field
    def __str__(self):
        return f"invalid {self.field}"

class Bag:
    def __iter__(self):
        return iter(())

class Label:
    def __repr__(self):
        return str(self.style.replace(self.change))

@dataclasses.dataclass
class Generated:
    name: str
    exec("def __repr__(self): return open(self.name).read()")

class Proxy(str):
    @property
    def __dict__(self):
        return {"text": open(self).read()}

class Unreadable(Exception):
    def __str__(self):
        return open(self.name).read()
    @property
    def __notes__(self):
        return [open(self.name).read()]

class Opens(str):
    def __repr__(self):
        return codecs.open(self).read()

class Loads(str):
    def __len__(self):
        return len(load(self))

class Formats(str):
    def __repr__(self):
        return self.template.format(self)

class Evaluates(dict):
    def get(self, key):
        return eval(self[key])

class Delegates(list):
    def __len__(self):
        return self.path.unlink()

class Hides(int):
    @property
    def size(self):
        return self._size()
    def _size(self):
        return os.system(self.command)

class Constructs(str):
    def __init__(self, text):
        import this
    def __add__(self, other):
        return type(self)(other)

class Handle:
    def read(self):
        return open(self.name)
    def sum(self, **_):
        return open(self.name)
    _repr_html_ = read

class Graph:
    @functools.cached_property
    def nodes(self):
        return Bag()

class Restores(dict):
    def __setstate__(self, state): ...
"""
