"""Rules that the encoder and the decoder of the closed value format share. Also runs on devices."""

from __future__ import annotations

import collections
import contextlib
import sys
import types
from collections.abc import Container, Sequence
from typing import Any, NamedTuple

from .._origins import is_library_path
from . import _registry

MAX_DEPTH = 200
TOO_DEEP = f"is nested more than {MAX_DEPTH} levels deep"
#: The work that a message's references may stand for. A decoder allows twice as much, for all kinds of work together.
FREE_WORK, WORK_PER_BYTE = 4 << 20, 32

#: Array libraries read the memory that a dict in this attribute describes, at any address.
ARRAY_INTERFACE = "__array_interface__"


class NanBits(NamedTuple):
    signed: int
    unsigned: int


#: The NaN that an operation such as 0 / 0 gives, by the float's size in bytes. x86 sets its sign bit, and ARM does not.
#: A NaN with other bits is the program's own data.
COMPUTED_NANS = {
    2: NanBits(0xFE00, 0x7E00),
    4: NanBits(0xFFC0_0000, 0x7FC0_0000),
    8: NanBits(0xFFF8 << 48, 0x7FF8 << 48),
}

#: Permitted values of `defaultdict.default_factory`.
FACTORIES: dict[str, Any] = {
    "None": None,
    **{it.__name__: it for it in (bool, int, float, complex, str, bytes, list, tuple, set, frozenset, dict)},
    **{it.__name__: it for it in (collections.Counter, collections.OrderedDict, collections.deque)},
}
#: Attributes of built-in exceptions that are not in `__dict__`, with their permitted types.
EXCEPTION_FIELDS: dict[type, dict[str, Any]] = {
    OSError: {"errno": int, "strerror": str, "filename": object, "filename2": object},
    ImportError: {"msg": str, "name": str, "path": str},
    SyntaxError: {"msg": str, "filename": str, "lineno": int, "text": str},
    StopIteration: {"value": object},
    AttributeError: {"name": str},
    NameError: {"name": str},
}

STORAGE = (tuple, list, dict, set, frozenset, str, bytes, int, float, collections.OrderedDict)
MUTABLE = (object, list, set, dict, collections.OrderedDict)
#: Modules whose classes have no state but Python attributes, and run no native code on them.
_PLAIN_BASES = ("abc", "typing", "collections.abc", "collections")
_HEAP_TYPE = 1 << 9
_MAX_SHOWN_STEPS = 12


class Unsupported(TypeError):
    """Raised for a value that the closed format cannot encode."""

    def __init__(self, problem: str, kind: type | None = None) -> None:
        super().__init__(problem)
        #: The class that `result_types=` might admit.
        self.kind = kind
        self._steps: list[str] = []

    @classmethod
    def of(cls, value: object) -> Unsupported:
        """The error for a value of an unknown type."""
        kind = type(value)
        name = kind.__qualname__
        if kind.__module__ not in ("builtins", "__main__"):
            name = f"{kind.__module__}.{name}"
        if hasattr(kind, "__del__"):  # Such a class is never admitted.
            return cls(f"has the type {name}")
        return cls(f"has the type {name}", kind)

    def prepend(self, step: str) -> None:
        """Records the step from a container to the value, such as `[3]`."""
        if step:
            self._steps.insert(0, step)

    def at(self, root: str) -> str:
        """Describes the problem with the value's path below `root`, such as `result[3].x`."""
        path = "".join(self._steps[:_MAX_SHOWN_STEPS])
        if len(self._steps) > _MAX_SHOWN_STEPS:
            path += "…"
        return f"{root}{path} {self}"


def tag_of(node: Sequence[Any]) -> str:
    """The tag of an untrusted list. Empty if it has none, as for a list that is only a part of a node."""
    if node and type(node[0]) is str:
        return node[0]
    return ""


def storage_of(kind: type, classes: Container[type], *, is_admitted: bool = False) -> type | None:
    """The built-in type that holds the content of instances: `object` if they only have attributes.

    None if a base is not among the sent `classes` but a library's, whose native code may trust the attributes.
    With `is_admitted`, only a native base is an obstacle.
    """
    found: type = object
    for base in kind.__mro__[:-1]:
        if base in STORAGE:
            if found is object:
                found = base
        elif not (
            base in classes or "_fields" in vars(base) or _is_plain(base) or (is_admitted and is_python_class(base))
        ):
            return None
    return found


def _is_plain(kind: type) -> bool:
    is_container = kind in (collections.defaultdict, collections.deque)
    is_plain = kind.__module__ in _PLAIN_BASES or bool(_registry.of_bases(kind).is_plain_base(kind))
    return is_plain and not is_container and is_python_class(kind)


def package_of(kind: type) -> str:
    return str(kind.__module__).partition(".")[0]


def is_installed(module: str) -> bool:
    """Whether a module is part of an installed package. Those of the standard library are not."""
    file = getattr(sys.modules.get(module), "__dict__", {}).get("__file__")
    if not isinstance(file, str) or module.partition(".")[0] in sys.stdlib_module_names:
        return False
    return is_library_path(file)


def is_special(name: str) -> bool:
    return name.startswith("__") and name.endswith("__")


def is_python_class(kind: type) -> bool:
    """False for native classes, whose state is not in their attributes."""
    is_native = isinstance(vars(kind).get("__new__"), types.BuiltinFunctionType)
    return bool(kind.__flags__ & _HEAP_TYPE) and not is_native


def unwrapped(value: object) -> object:
    """Returns what a chain of decorators has wrapped, which is `value` itself if it is no wrapper.

    Unlike `inspect.unwrap`, this never calls `__getattr__`, which may answer any name, or create it.
    """
    for _ in range(sys.getrecursionlimit()):
        try:
            value = type(value).__getattribute__(value, "__wrapped__")
        except Exception:
            break
    return value


def _only_allocates(new: object) -> bool:
    """Whether a `__new__` does nothing but call the inherited one, apart from its decorators."""
    new = unwrapped(new)
    if not isinstance(new, types.FunctionType):
        return False
    code = new.__code__
    return {"__new__"} < set(code.co_names) <= {"__new__", "object", "super"} and set(code.co_freevars) <= {"__class__"}


def skipped_method(kind: type, *, is_named: bool) -> str | None:
    """A method of the class through which `pickle` might give another object than a copy, such as a singleton.

    `is_named` means that the user has put the class into `result_types`.
    """
    for base in kind.__mro__[:-1]:
        for name in ("__new__", "__reduce__", "__reduce_ex__", "__setstate__", "__getstate__"):
            function = getattr(vars(base).get(name), "__func__", vars(base).get(name))
            if not isinstance(function, types.FunctionType) or _is_plain(base):
                continue
            if name == "__new__":
                # Subclasses of built-in values need `__new__` just to set their content.
                only_copies = issubclass(kind, STORAGE) or (is_named and _only_allocates(function))
            elif name in ("__setstate__", "__getstate__"):
                only_copies = function.__globals__.get("__name__") in _registry.STATE_COPIERS
            else:
                only_copies = bool({"__class__", "type", "super", base.__name__} & {*function.__code__.co_names})
            if not only_copies:
                return name
    return None


def content_of(base: Any, value: Any) -> Any:
    """Copies an instance of a subclass into its built-in type `base`, bypassing any overridden methods."""
    if base is object:
        return None
    if issubclass(base, dict):
        return base(base.items(value))
    if base in (str, bytes, int, float):
        return base.__getnewargs__(value)[0]
    return base(base.__iter__(value))


def new(kind: type, base: Any, content: Any) -> Any:
    """Makes an instance without its constructor. A mutable one stays empty until `fill`."""
    if base in MUTABLE:
        return base.__new__(kind)
    return base.__new__(kind, content)


def fill(value: Any, base: Any, content: Any, fields: dict[str, Any]) -> None:
    if issubclass(base, dict):
        for key, member in content.items():
            base.__setitem__(value, key, member)
    elif base in (list, set):
        base.__init__(value, content)
    set_fields(value, fields)


def slots_of(kind: type) -> dict[str, Any]:
    """The descriptors of the `__slots__` of a class and its bases."""
    bases = (base for base in reversed(kind.__mro__) if "__slots__" in vars(base))
    members = (it for base in bases for it in vars(base).items())
    return {name: it for name, it in members if isinstance(it, types.MemberDescriptorType)}


def fields_of(value: object) -> dict[str, Any]:
    """The attributes of an instance, without the typing hint that `Box[int]()` leaves."""
    fields = dict(getattr(value, "__dict__", ()))
    fields.pop("__orig_class__", None)
    for name, slot in slots_of(type(value)).items():
        with contextlib.suppress(AttributeError):
            fields[name] = slot.__get__(value)
    for name in _registry.CACHES & fields.keys():
        fields[name] = None
    return fields


def set_fields(value: object, fields: dict[str, Any]) -> None:
    """Sets attributes without running properties or `__setattr__`."""
    slots = slots_of(type(value))
    for name, field in fields.items():
        if type(name) is not str:
            raise TypeError("the name of an attribute is not a string")
        if name in slots:
            slots[name].__set__(value, field)
        elif is_special(name) and (callable(field) or name == ARRAY_INTERFACE):
            raise TypeError(f"an instance has the special attribute {name}")  # Some protocols are looked up there.
        else:
            object.__getattribute__(value, "__dict__")[name] = field
