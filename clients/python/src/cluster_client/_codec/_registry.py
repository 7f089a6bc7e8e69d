"""The registry of types: the libraries' adapters, and the classes that a caller adds. Also runs on devices."""

from __future__ import annotations

import functools
import sys
from collections.abc import Callable, Collection, Mapping, Sequence
from importlib import import_module
from typing import Any, NamedTuple

#: The state of one module. The order matters for warning filters.
Values = dict[Any, Any]
#: Positions in a node, for `Adapter.keys`: every other part, and all parts.
PAIRS, ALL = slice(1, None, 2), slice(1, None)


class Setting(NamedTuple):
    """The state of a module that applies on devices as it does in the caller."""

    # Reads the values from the module.
    read: Callable[[Any], Values]
    # Takes the module, the new values and the previous ones. Keys that are gone return to their defaults.
    write: Callable[[Any, Values, Values], None]
    # The name of the setting in messages.
    title: str


def _nothing(*_: Any) -> None: ...


class Adapter(NamedTuple):
    """All that the client knows about one library. A hook returns None for a case that it does not handle."""

    #: Takes the encoder and a value, and returns its node.
    encode: Callable[[Any, Any], Any] = _nothing
    #: By tag. Each takes the decoder and the untrusted parts of a node, and must check them.
    decoders: Mapping[str, Callable[..., Any]] = {}
    #: By tag, the positions of the parts that its decoder hashes.
    keys: Mapping[str, slice] = {}
    #: The tags whose parts are not nodes, and whether the last one is a buffer.
    leaves: Mapping[str, bool] = {}
    #: Classes, as `package.Name`, whose methods are harmless with any attributes. They are rebuilt from these.
    classes: Collection[str] = ()
    #: More such classes, which only store and print their attributes, so these may be huge ranges or sparse matrices.
    holders: Collection[str] = ()
    #: The modules that are imported to find a class. The caller must have imported any other.
    importable: Collection[str] = ()
    #: Edits the attributes of an instance before they are encoded; checks or completes one that has been rebuilt.
    prepare: Callable[[dict[str, Any]], None] = _nothing
    finish: Callable[[Any], None] = _nothing
    #: Whether a base of the caller's classes has no state but attributes, and runs no native code on them.
    is_plain_base: Callable[[type], bool | None] = _nothing
    #: For a class of the caller, a predicate for the attributes that the library's `repr` prints.
    printed: Callable[[Any], Callable[[str], bool] | None] = _nothing
    #: Whether its `repr` prints the mappings in an attribute (None: any part) itself, without noticing cycles.
    iterates: Callable[[str | None], bool | None] = _nothing
    #: Whether its native code trusts attributes, its comparisons expand ranges, and it prints text unescaped.
    is_numeric: bool = False
    #: Reduces an argument or a global for `pickle`.
    reduce: Callable[[Any], Any] = _nothing
    #: Takes a submitted function and its arguments. Returns others, and a function that converts their result.
    rewrite: Callable[[Any, Any], Any] = _nothing
    setting: Setting | None = None
    #: Attributes of its objects, such as random ids and timings, that `--resume` ignores when it compares calls. If
    #: an object has one, they are also ignored as keys of its dicts.
    volatile: frozenset[str] = frozenset()


class Policy(NamedTuple):
    """The caller's decisions about the library classes in the results of a call."""

    #: `result_types=`
    types: Collection[type] = ()
    #: The packages whose stand-ins have their named methods.
    packages: frozenset[str] = frozenset()
    #: Whether a stand-in that lacks methods or operators is an error, because the call can run locally instead.
    is_strict: bool = False
    #: The functions and classes that were sent to the device with the call. The device's result can contain one of them
    #: by giving its index in this list.
    references: Sequence[object] = ()

    def admits(self, kind: type) -> bool:
        return kind in self.types or is_listed(kind)


#: The module with the `ADAPTER` of each package, and the package for each prefix of a tag. `_adapters` fills these.
MODULES: dict[str, str] = {}
PREFIXES: dict[str, str] = {}
#: Modules whose `__getstate__` and `__setstate__` only copy the attributes.
STATE_COPIERS = {"dataclasses"}
#: Attributes that cache something which differs between machines. They are sent as None.
CACHES: set[str] = set()
#: The variables in which a `__repr__` that notices cycles keeps the instances that are being printed.
REPR_GUARDS = {"repr_running"}
_NONE = Adapter()


def of_module(name: str) -> Adapter:
    """Returns the adapter for a module's package, or an empty one. The first use may import the library."""
    package = name.partition(".")[0]
    if package in sys.stdlib_module_names:
        package = "stdlib"
    if package not in MODULES:
        return _NONE
    return _loaded(package)


@functools.cache
def _loaded(package: str) -> Adapter:
    adapter: Adapter = import_module(MODULES[package]).ADAPTER
    return adapter


def of_tag(tag: str) -> Adapter:
    prefix, dot, _ = tag.partition(".")
    if dot and prefix in PREFIXES:
        return _loaded(PREFIXES[prefix])
    return _NONE


def of_bases(kind: type) -> Adapter:
    """Returns the adapter of the first base that is from a library with one."""
    packages = (str(it.__module__).partition(".")[0] for it in kind.__mro__)
    return next((_loaded(it) for it in packages if it in MODULES), _NONE)


def names(package: str, classes: str) -> frozenset[str]:
    return frozenset(f"{package}.{it}" for it in classes.split())


def is_listed(kind: type, *, as_holder: bool = False) -> bool:
    """Whether an adapter lists a class. Its private module does not count, because that differs between versions."""
    package = str(kind.__module__).partition(".")[0]
    adapter, name = of_module(package), f"{package}.{kind.__qualname__}"
    return name in adapter.holders or (name in adapter.classes and not as_holder)
