"""A hash of a value that is equal in all processes which hold an equal value. Keep this light, as each one imports it.

It covers the state that a `Watch` compares, and so leaves out what merely using an object changes.
"""

from __future__ import annotations

import enum
import marshal
import math
import os
import zlib
from pathlib import PurePath
from types import CellType, FunctionType, ModuleType
from typing import Any

from ..._common._checksum import ChecksumPickler, is_buffer
from ..._common._state import attributes_of, generator_reader, is_own_class, wrapped_by
from ..._common._variables import ATOMS, members_of
from ..._origins import is_own_namespace

#: Later versions of `marshal` mark the strings that are interned, and the objects that have several references.
_MARSHAL_VERSION = 2
_DOT_COMPONENT = f"{os.sep}."


def value_hash(value: object, seconds: float = math.inf) -> int | None:
    """Returns None if the value is too large or too deeply nested, or takes more CPU time than `seconds`."""
    try:
        return _Hasher(seconds, is_strict=False).of(value)
    except Exception:
        return None


class _Hasher(ChecksumPickler):
    def of(self, value: object) -> int:
        self.dump(value)
        return self.crc

    def persistent_id(self, value: Any) -> int | None:
        """Removes the identity of strings, and the order of sets."""
        kind = type(value)
        if kind in (set, frozenset):
            return _plain_hash(sorted(map(self._member_hash, value)))
        if kind in (str, bytes):
            return _plain_hash(_normalized(value))
        if issubclass(kind, PurePath):
            return _plain_hash(_normalized(str(value)))
        if kind in (list, tuple) and (kinds := {*map(type, value)}) <= ATOMS:
            return _plain_hash(kind(map(_normalized, value)) if str in kinds else value)
        return None

    def _member_hash(self, value: object) -> int:
        self.check_limits()
        return _plain_hash(_normalized(value)) if type(value) in ATOMS else _Hasher(math.inf, is_strict=False).of(value)

    def reducer_override(self, value: Any) -> Any:
        kind = type(value)
        if kind is FunctionType and is_own_namespace(value.__globals__):
            state = value.__closure__, value.__defaults__, value.__kwdefaults__, vars(value)
            return str, (value.__qualname__, value.__code__.co_firstlineno), state
        if kind is CellType:
            return str, (), members_of(value)
        if issubclass(kind, type | FunctionType | ModuleType | enum.Enum) or is_buffer(value):
            return super().reducer_override(value)
        # The rule for state covers generators, and a logger has the name of its module, which is another if spawned.
        if generator_reader(value) or kind.__module__ == "logging":
            return str, (kind.__name__,)
        if is_own_class(kind) or hasattr(kind, "__len__"):
            return super().reducer_override(value)
        if wrapped := wrapped_by(value):
            return str, (getattr(value, "__name__", None),), wrapped
        if public := {name: it for name, it in attributes_of(value).items() if not name.startswith("_")}:
            return str, (kind.__name__,), public
        return super().reducer_override(value)


def _normalized(value: object) -> object:
    """After `python ../script.py`, `__file__` has `..` only in the main process."""
    is_indirect = type(value) is str and _DOT_COMPONENT in value and os.path.isabs(value)  # noqa: PTH117
    return os.path.normpath(str(value)) if is_indirect else value


def _plain_hash(value: Any) -> int:
    return zlib.crc32(marshal.dumps(value, _MARSHAL_VERSION))
