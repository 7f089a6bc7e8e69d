"""The state that is reachable from `sys.modules`, and the changes to it, which can be undone and made again.

It consists of dictionaries, lists and sets, and of the attributes of modules, classes and instances. CPython reports
each write to a watched dictionary, so finding the changes costs little even with large libraries.
"""

import contextlib
import gc
import io
import sys
from collections import OrderedDict
from collections.abc import Iterable, Iterator
from importlib.machinery import ModuleSpec
from types import ModuleType, SimpleNamespace
from typing import Any, NamedTuple, Protocol

_ABSENT = object()
#: `Py_TPFLAGS_IMMUTABLETYPE`, which the classes that are written in C have.
_IMMUTABLE_TYPE = 1 << 8
#: The classes of that kind whose instances have attributes that scripts set.
_OPEN_TYPES = (ModuleType, SimpleNamespace, io.TextIOWrapper)
_SCALARS = frozenset(map(id, (str, int, float, bool, bytes, type(None))))
#: What the interpreter remembers on first use. Other caches have the word in their names.
_MEMOS = frozenset(('__warningregistry__', '__slotnames__', '__annotations_cache__', '_value2member_map_'))


class Host(Protocol):
    """The functions of `command.js` for CPython's dictionary watchers. Addresses are separated by spaces."""

    def watch_dictionaries(self, addresses: str, /) -> None: ...
    def take_written_dictionaries(self) -> str: ...


class _Dictionary(NamedTuple):
    live: dict[Any, Any]
    known: dict[Any, Any]
    #: The class whose attributes these are.
    owner: type | None

    def put(self, key: Any, value: Any) -> None:
        # The methods of a subclass could validate or convert the value.
        base: Any = type if self.owner is not None else OrderedDict if isinstance(self.live, OrderedDict) else dict
        if value is _ABSENT:
            del self.known[key]
            base.__delattr__(self.owner, key) if base is type else base.__delitem__(self.live, key)
        else:
            self.known[key] = value
            base.__setattr__(self.owner, key, value) if base is type else base.__setitem__(self.live, key, value)


class _Collection(NamedTuple):
    """A list or a set."""

    live: Any
    known: Any

    def put(self, _key: None, content: Any) -> None:
        for it in self:
            it.clear()
            it.extend(content) if type(it) is list else it.update(content)


class Change(NamedTuple):
    place: _Dictionary | _Collection
    key: Any
    old: Any
    new: Any


class ModuleState:
    def __init__(self, host: Host, ignored: Iterable[object]) -> None:
        """The `ignored` objects are no part of the state, and neither is what only they lead to."""
        self._host = host
        #: By address. Holding an object keeps its address from being reused.
        self._seen = {id(it): it for it in ignored}
        self._dictionaries: dict[int, _Dictionary] = {}
        #: The lists and sets, and their known contents. Two flat lists can be compared in one call.
        self._collections: tuple[list[Any], list[Any]] = [], []
        self._follow([sys.modules])

    def changes(self) -> Iterator[Change]:
        """Yields what has changed since the previous call, other than through `undo` and `redo`."""
        for address in self._host.take_written_dictionaries().split():
            place = self._dictionaries[int(address)]
            live, known = _copy(place.live), place.known
            keys = [key for key, value in live.items() if known.get(key, _ABSENT) is not value]
            for key in *keys, *(known.keys() - live.keys()):
                if not (type(key) is str and key in _MEMOS):
                    yield Change(place, key, known.get(key, _ABSENT), live.get(key, _ABSENT))
        if not _are_equal(*self._collections):
            for it in map(_Collection, *self._collections, strict=True):
                if not _are_equal(*it):
                    yield Change(it, None, it.known.copy(), it.live.copy())

    def accept(self) -> list[Change]:
        """Returns the changes, and adds the objects that they have made reachable to the state."""
        changes = list(self.changes())
        found: list[Any] = []
        for place, key, _, new in changes:
            if isinstance(place, _Collection):
                place.put(None, new)
                found += new
            elif new is _ABSENT:
                del place.known[key]
            else:
                place.known[key] = new
                found += _members({key: new})
        self._follow(found)
        return changes

    def undo(self, changes: list[Change]) -> None:
        for place, key, old, _ in reversed(changes):
            place.put(key, old)
        self._host.take_written_dictionaries()

    def redo(self, changes: list[Change]) -> None:
        for place, key, _, new in changes:
            place.put(key, new)
        self._host.take_written_dictionaries()

    def _follow(self, pending: list[Any]) -> None:
        """Adds objects and all that they lead to. It runs no code of theirs, which could change them."""
        added: dict[int, _Dictionary] = {}
        while pending:
            value = pending.pop()
            kind = type(value)
            if id(kind) in _SCALARS or id(value) in self._seen:
                continue
            if issubclass(kind, type):
                if not value.__flags__ & _IMMUTABLE_TYPE:
                    [attributes] = gc.get_referents(vars(value))
                    added[id(attributes)] = _Dictionary(attributes, attributes.copy(), value)
                    pending += *_members(attributes), *value.__bases__
            elif kind is list or kind is set:
                self._collections[0].append(value)
                self._collections[1].append(value.copy())
                pending += value
            elif kind is tuple:
                pending += value
            elif issubclass(kind, dict):
                added[id(value)] = _Dictionary(value, known := _copy(value), None)
                pending += _members(known)
            elif kind.__flags__ & _IMMUTABLE_TYPE and kind not in _OPEN_TYPES:
                continue
            if kind in _OPEN_TYPES or not (kind.__flags__ & _IMMUTABLE_TYPE or issubclass(kind, (type, ModuleSpec))):
                with contextlib.suppress(Exception):
                    pending += kind, object.__getattribute__(value, '__dict__')
            self._seen[id(value)] = value
        self._dictionaries |= added
        self._host.watch_dictionaries(' '.join(map(str, added)))


def _copy(dictionary: dict[Any, Any]) -> dict[Any, Any]:
    return dictionary.copy() if type(dictionary) is dict else dict(dict.items(dictionary))


def _members(dictionary: dict[Any, Any]) -> list[Any]:
    """Returns the values, except for caches."""
    return [it for key, it in dictionary.items() if not (issubclass(type(it), dict) and _names_cache(key))]


def _names_cache(key: object) -> bool:
    return type(key) is str and (key in _MEMOS or 'cache' in key.lower())


def _are_equal(one: Any, other: Any) -> bool:
    """Only elements that are not the same object are asked, and those may refuse, as arrays do."""
    try:
        return bool(one == other)
    except Exception:
        return False
