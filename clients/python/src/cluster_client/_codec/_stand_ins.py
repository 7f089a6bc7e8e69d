"""Stand-ins for the classes that a device has named and the caller has not admitted. Also runs on devices.

A stand-in is a subclass that overrides all code of its class. Special methods, which Python calls by itself, are
replaced with fixed ones. The others are hidden from all but the call's own code.
"""

from __future__ import annotations

import abc
import contextlib
import dataclasses
import functools
import operator
import reprlib
import sys
import types
from collections.abc import Callable, Iterable
from typing import Any, NoReturn, TypeVar

from .._errors import CannotTravel, doubt
from . import _format
from ._members import code_of, is_built_in

_T = TypeVar("_T")

#: The methods that a device describes in a text. These are the first pairs of a record.
DESCRIBED = ("__repr__", "__str__", "__hash__")
#: Code that expects plain data uses these names, and a device may have put a stand-in in place of that data.
_OF_PLAIN_DATA = frozenset(name for it in _format.STORAGE for name in dir(it))
_ORDER = ("__lt__", "__le__", "__gt__", "__ge__")
_ARITHMETIC = "add sub mul matmul truediv floordiv mod divmod pow lshift rshift and xor or".split()  # noqa: SIM905
_OTHER_OPERATORS = "neg pos abs invert bool int float index len contains getitem setitem delitem iter next call"
#: The names of operator methods, such as `__add__`. If looking one up raises `AttributeError`, Python takes that to
#: mean that the class does not support the operator.
_OPERATORS = frozenset(f"__{side}{name}__" for name in _ARITHMETIC for side in ("", "r", "i"))
_OPERATORS |= {f"__{name}__" for name in _OTHER_OPERATORS.split()}
#: By the `id` of a stand-in: its `_version`, and the device's texts by method. An attribute would count as a field.
_texts: dict[int, tuple[list[int], dict[str, str]]] = {}
#: The classes that have had a stand-in, other than exceptions.
_replaced: dict[type, None] = {}


class Withheld(CannotTravel, AttributeError):
    """A stand-in was asked for code of its class."""


class StandIn:
    """The first base of each stand-in. The second is the class that it stands for."""

    __slots__ = ()
    __packages__: frozenset[str]

    def __init_subclass__(cls) -> None:
        """Keeps the library's hook from running, which may register the subclass."""

    def __del__(self, texts: dict[int, Any] = _texts) -> None:
        texts.pop(id(self), None)

    def __reduce_ex__(self, _: Any, /) -> tuple[Any, ...]:
        return reduced(self, self.__packages__)

    def __setstate__(self, state: Any) -> None:
        content, fields, texts = state
        _format.fill(self, _base_of(type(self)), content, fields)
        with_texts(self, texts)


def class_of(value: object) -> Any:
    """Like `type`, but for a stand-in the class that it stands for."""
    if issubclass(type(value), StandIn):
        return type(value).__bases__[1]
    return type(value)


def described(value: Any) -> dict[str, str]:
    """On a device: the results of a class's `repr` and `str`, and the names of the fields that give its hash."""
    texts = {}
    for method in (it for it in DESCRIBED if it in code_of(class_of(value))):
        with contextlib.suppress(Exception):
            if method == "__hash__":
                names = [name for name, it in _format.fields_of(value).items() if type(it).__hash__ is not None]
                forms = (*names, *(",".join(names[: it + 1]) + "," for it in range(len(names))))
                texts[method] = next(it for it in forms if _hash_by(value, it) == hash(value))
            elif " at 0x" not in (text := str(getattr(value, method)())) and f"{id(value):x}" not in text:
                texts[method] = text  # With an address, devices that check each other would disagree.
    return texts


def with_texts(value: _T, texts: dict[str, str]) -> _T:
    if texts and isinstance(value, StandIn):
        _texts[id(value)] = _version(value), texts
    return value


def _version(value: Any) -> list[int]:
    length = 0
    if measure := _built_in(type(value), "__len__"):
        length = measure(value)
    return [length, *map(id, _format.fields_of(value).values())]


def _texts_of(value: Any) -> dict[str, str]:
    """The result of `described` on the device, until a field is replaced or the length changes."""
    version, texts = _texts.get(id(value), ([], {}))
    if _version(value)[: len(version)] != version:
        return {}
    return texts


def reduced(value: Any, packages: frozenset[str] | None) -> tuple[Any, ...]:
    """Reduces a stand-in for `pickle` and `copy`. Without `packages` it gets its real class, which is for devices."""
    base = _base_of(type(value))
    content = value.args if isinstance(value, Exception) else _format.content_of(base, value)
    state = content, _format.fields_of(value), _texts_of(value)
    if base in _format.MUTABLE:  # Its content comes only with the state, and so may refer to the instance.
        content = None
    arguments = class_of(value), packages, content
    if packages is None:  # The real class lacks this `__setstate__`.
        return _revived, arguments, state, None, None, StandIn.__setstate__
    return _revived, arguments, state


def _revived(kind: Any, packages: frozenset[str] | None, content: Any) -> Any:
    base = _base_of(kind)
    if packages is not None:
        kind = stand_in(kind, packages)
    if not issubclass(kind, Exception):
        return _format.new(kind, base, content)
    base.__init__(error := base.__new__(kind, *content), *content)
    return error


def _base_of(kind: type) -> Any:
    return next(it for it in kind.__mro__ if is_built_in(it) and it.__module__ not in ("abc", "typing"))


@functools.cache
def stand_in(kind: Any, packages: frozenset[str]) -> Any:
    """Returns the stand-in of a class. `packages` are those that count as the call's own code."""
    code = code_of(kind)
    if not issubclass(kind, Exception):
        _replaced[kind] = None
    members: dict[str, Any] = {name: _hidden(kind, name, it) for name, it in code.items() if name not in vars(StandIn)}
    generated: tuple[str, ...] = ()
    if dataclasses.is_dataclass(kind):
        generated = ("__eq__", "__hash__", *_ORDER)
    replaced = {*code, *(it for it in generated if getattr(kind, it) not in (None, _built_in(kind, it)))}
    members |= {name: it for name, it in _FIXED.items() if name in replaced}
    members |= {"__repr__": _repr, "__init__": _base_of(kind).__init__, "__slots__": (), "__packages__": packages}
    members |= {"__module__": kind.__module__, "__qualname__": kind.__qualname__}
    members |= {name: _refusing(name) for name in _OPERATORS & code.keys() if _built_in(kind, name) is None}
    members.setdefault("__hash__", kind.__hash__)
    if not issubclass(kind, tuple):
        members["__new__"] = _new
    maker: Any = abc.ABCMeta if isinstance(kind, abc.ABCMeta) else type  # The library's metaclass does not run.
    return maker.__new__(type(kind), kind.__name__, (StandIn, kind), members)


def loses_operators(kind: type) -> bool:
    """Whether a class has special methods for which its stand-in has no equivalent."""
    return any(_format.is_special(it) and it not in _FIXED for it in code_of(kind))


def _is_trusted(cls: Any, frame: types.FrameType, name: str = "") -> bool:
    """Whether the code running in `frame` may use the real member `name` of a library class on data from a device.

    `cls` is the stand-in for that class: a subclass that blocks its methods. The class must come from a package that
    the submitted function imports, and the code must be the user's own or belong to such a package.

    Libraries call hooks such as `_repr_html_` on any value that they get, so no library may use those. A library may
    use other private members only if it defines the class or one of its bases.
    """
    module = str(frame.f_globals.get("__name__"))
    user, owner = module.partition(".")[0], _format.package_of(cls)
    is_of_python = user in sys.stdlib_module_names or user == __name__.partition(".")[0]
    if owner not in cls.__packages__ or (is_of_python and user != owner):
        return False
    if not (is_of_python or _format.is_installed(module)):
        return True
    if name.startswith("_") and (name.endswith("_") or user not in map(_format.package_of, cls.__mro__)):
        return False
    return user in cls.__packages__


def _built_in(kind: type, name: str) -> Any:
    return next((vars(it)[name] for it in kind.__mro__ if is_built_in(it) and name in vars(it)), None)


def as_option(kinds: Iterable[type]) -> str:
    return f"result_types=[{', '.join(dict.fromkeys(f'{it.__module__}.{it.__qualname__}' for it in kinds))}]"


def _explained(kind: type, name: str) -> str:
    """Also names the package's other classes that results have had, which the program would run into next."""
    others = (it for it in list(_replaced) if _format.package_of(it) == _format.package_of(kind))
    return (
        f"{kind.__module__}.{kind.__qualname__}.{name} does not run on data from a device. "
        f"If you trust the classes with any attributes, add {as_option([kind, *others])}"
    )


def _doubt_default(kind: type, name: str) -> None:
    if name in code_of(kind) and not issubclass(kind, Exception):  # Printing a traceback must not fail.
        doubt(f"Python's default may give another value, and {_explained(kind, name)}")


class _Hidden:
    """Overrides a member of the class."""

    def __init__(self, kind: type, name: str) -> None:
        self._kind, self._name = kind, name

    def __get__(self, value: object, owner: type) -> Any:
        member = self._member(owner, sys._getframe(1))
        if hasattr(type(member), "__get__"):
            return member.__get__(value, owner)
        return member

    def _member(self, owner: type, frame: types.FrameType) -> Any:
        kind, name = self._kind, self._name
        if (member := _built_in(kind, name)) is not None:
            _doubt_default(kind, name)
            return member
        if _format.is_special(name) or name in _OF_PLAIN_DATA or not _is_trusted(owner, frame, name):
            raise Withheld(_explained(kind, name))
        return code_of(kind)[name]


class _HiddenProperty(_Hidden):
    def __set__(self, value: object, field: object) -> None:
        self._member(type(value), sys._getframe(1)).__set__(value, field)


def _hidden(kind: type, name: str, member: object) -> _Hidden:
    if hasattr(type(member), "__set__"):
        return _HiddenProperty(kind, name)
    return _Hidden(kind, name)


def _new(cls: Any, /, *arguments: Any, **named: Any) -> Any:
    """Serves `type(self)(…)` in a method and `dataclasses.replace`, which need the real constructor."""
    frame = sys._getframe(1)
    if frame.f_globals is vars(dataclasses) or _is_trusted(cls, frame):
        return cls.__bases__[1](*arguments, **named)
    return _base_of(cls).__new__(cls, *arguments, **named)


def _key(value: Any, use: str = "compare") -> Any:
    """The content of an instance, or else its fields. It runs no property."""
    if (base := _base_of(type(value))) in _format.STORAGE:
        return _format.content_of(base, value)
    fields = _format.fields_of(value)
    if dataclasses.is_dataclass(type(value)):
        return {it.name: fields.get(it.name) for it in dataclasses.fields(value) if getattr(it, use)}
    key = dict(sorted(fields.items()))
    if isinstance(value, Exception):
        key[""] = value.args
    return key


def _compare(name: str) -> Callable[[Any, Any], Any]:
    def compare(self: Any, other: Any) -> Any:
        kind, base = class_of(self), _base_of(type(self))
        if name in code_of(kind) and type(other) is kind:
            with contextlib.suppress(ValueError):  # The comparison of arrays has no truth value.
                if name == "__eq__" and _key(self) == _key(other):
                    return True
            return NotImplemented  # The caller's own instance decides.
        if base in _format.STORAGE:
            result = getattr(base, name)(self, other)
        elif name in _ORDER and name in code_of(kind):
            raise Withheld(_explained(kind, name))
        elif class_of(other) is kind:
            result = getattr(operator, name)([*_key(self).items()], [*_key(other).items()])
        else:
            result = NotImplemented
        if result is False or name in _ORDER:
            _doubt_default(kind, name)
        return result

    return compare


def _hash_by(value: Any, form: str) -> int:
    """The hash of the field `a`, or of the tuple of the fields `a,b,`."""
    fields = _format.fields_of(value)
    if "," not in form:
        return hash(fields.get(form))
    names = dict.fromkeys(form.split(",")[:-1])
    return hash(tuple(map(fields.get, names)))


def _hash(self: Any) -> int:
    if form := _texts.get(id(self), ([], {}))[1].get("__hash__"):
        return _hash_by(self, form)
    if class_of(self).__eq__ is object.__eq__:
        return object.__hash__(self)
    _doubt_default(class_of(self), "__hash__")
    if isinstance(key := _key(self), dict):
        key = tuple(it for it in key.values() if type(it).__hash__ is not None)
    if key.__hash__ is None:
        return hash(len(key))
    return hash(key)


@reprlib.recursive_repr()
def _repr(self: Any) -> Any:
    kind = class_of(self)
    if "__repr__" in (texts := _texts_of(self)):
        return texts["__repr__"]
    if "__repr__" not in code_of(kind) and not dataclasses.is_dataclass(kind):
        return kind.__repr__(self)
    if _base_of(kind) is not object:
        return _built_in(kind, "__repr__")(self)
    return f"{kind.__qualname__}({', '.join(f'{name}={it!r}' for name, it in _key(self, 'repr').items())})"


def _str(self: Any) -> Any:
    if "__str__" in (texts := _texts_of(self)):
        return texts["__str__"]
    method = _Hidden(class_of(self), "__str__").__get__(self, type(self))
    return method()


def _refusing(name: str) -> Callable[..., NoReturn]:
    def refuse(self: Any, *_: object, **__: object) -> NoReturn:
        raise Withheld(_explained(class_of(self), name))

    return refuse


def _getattr(self: Any, name: str) -> Any:
    if isinstance(self, dict) and not _format.is_special(name) and dict.__contains__(self, name):
        return dict.__getitem__(self, name)
    raise Withheld(_explained(class_of(self), name))


_FIXED: dict[str, Any] = {name: _compare(name) for name in ("__eq__", *_ORDER)}
_FIXED |= {"__ne__": object.__ne__, "__hash__": _hash, "__repr__": _repr, "__str__": _str}
_FIXED |= {"__new__": _new, "__getattr__": _getattr}
