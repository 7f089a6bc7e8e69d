"""The variables that the caller has sent, notices of the reads of others, and of those that are set too late.

Devices do not know which variables the caller has. They report each name, and the client picks those that matter.
A library may read a variable once and keep its value, so every item reports all that libraries have read so far, in the
section `variables`.
"""

from __future__ import annotations

import contextlib
import json
import os
import re
import sys
from collections.abc import Iterator
from types import CodeType, FrameType
from typing import Any

from .._common import _notices
from ._call_hooks import CallHooks, Item, is_importing, is_library, module_of, stack

#: Modules that read a variable only because their caller asks for it, as `expandvars` and `Template.substitute` do.
_PROXIES = frozenset(("os", "posixpath", "ntpath", "pathlib", "collections", "_collections_abc", "copy", "string"))
# Modules that read variables for their caller when they are given the whole environment.
_READERS_OF_ALL = frozenset(("json", "pprint", "configparser"))
_MAX_READ = 1000
_NAME = re.compile(r"\w{2,}", re.ASCII)

_Environ: Any = type(os.environ)
#: The device's own values of the variables that were replaced.
_originals: dict[str, str | None] = {}
_sent: set[str] = set()
#: Variables that code on this device has set or deleted.
_assigned: set[str] = set()
#: Variables that the running call has seen in a listing. Copying the environment reads each of them.
_listed: set[str] = set()
#: The variables that packages have read while they were imported ahead of the calls, each with the package and the
#: value. `PACKAGE_*` stands for a package that has listed all variables. The runtime's early imports come first.
_read_ahead: dict[str, tuple[str, str | None]] = dict(getattr(sys.modules.get("_cluster.early"), "read_variables", {}))
#: The variables that libraries have read, each with the package. `PACKAGE_*` has the same meaning.
_read_by_libraries: dict[str, str] = {}
_is_initializing = _is_checked = False


def read(_: object) -> dict[str, str]:
    """Returns all environment variables, without adding notices."""
    return {name: _Environ.__getitem__(os.environ, name) for name in _Environ.__iter__(os.environ)}


def write(_: object, values: dict[str, str | None], __: object = None) -> None:
    """Sets variables, deletes those whose value is None, and restores the others."""
    current = read(os)
    for name in values.keys() - _originals.keys():
        _originals[name] = current.get(name)
    for name, value in ({name: _originals[name] for name in _sent} | values).items():
        if value is not None:
            _Environ.__setitem__(os.environ, name, value)
        elif name in current:
            _Environ.__delitem__(os.environ, name)
    _assigned.difference_update(_sent)
    _sent.clear()
    _sent.update(values)


def import_with(variables: dict[str, str], modules: list[str]) -> None:
    """Imports packages ahead of the calls. Many read their variables only then."""
    before, kind = read(os), type(os.environ)
    os.environ.__class__ = _Recording
    try:
        for name, value in variables.items():
            _Environ.__setitem__(os.environ, name, value)
        for name in modules:
            with contextlib.suppress(Exception):  # A failed import is reported by the call that needs the module.
                __import__(name)
    finally:
        os.environ.__class__ = kind
        for name in variables:
            if name in before:
                _Environ.__setitem__(os.environ, name, before[name])
            elif name in read(os):
                _Environ.__delitem__(os.environ, name)


class _Recording(_Environ):  # type: ignore[misc]
    """Replaces the class of `os.environ` in `import_with`, and fills `_read_ahead`."""

    def __getitem__(self, key: str) -> Any:
        if package := _importing_package():
            value = self._data.get(self.encodekey(key))
            _read_ahead.setdefault(key, (package, None if value is None else self.decodevalue(value)))
        return super().__getitem__(key)

    def __iter__(self) -> Iterator[Any]:
        if package := _importing_package():
            _read_ahead.setdefault(f"{package.upper()}_*", (package, None))
        return super().__iter__()  # type: ignore[no-any-return]


def _importing_package() -> str | None:
    """The package of the innermost module that is being imported, unless that is part of the standard library."""
    frame = next((it for it in stack() if it.f_code.co_name == "<module>"), None)
    if frame is None or not is_library(frame):
        return None
    package = module_of(frame).partition(".")[0]
    return None if package in sys.stdlib_module_names else package


def _note_if_late(name: str, value: str | None) -> None:
    """Gives a notice if the caller's code changes a variable that a package has read ahead of the calls."""
    found = _read_ahead.get(name) or _read_ahead.get(f"{name.partition('_')[0]}_*")
    if found is None or found[1] == value:
        return
    # An initializer may also be a library's function, such as `load_dotenv`.
    if reader(_PROXIES)[0] or (_is_initializing and not is_importing()):
        _notices.add("late variable", f"{found[0]} {name}")


def reader(proxies: frozenset[str]) -> tuple[bool, FrameType | None]:
    """Returns whether the caller's code is reading, and the reading frame: None if `os.getenv` itself was submitted."""
    for frame in stack():
        module = module_of(frame)
        if not module.startswith("cluster_client.") and not (module.partition(".")[0] in proxies and is_library(frame)):
            return not is_library(frame), frame
    return True, None


def _words(constant: object) -> Iterator[str]:
    if isinstance(constant, str) and _NAME.fullmatch(constant):
        yield constant
    elif isinstance(constant, CodeType | tuple | frozenset):
        for member in constant.co_consts if isinstance(constant, CodeType) else constant:
            yield from _words(member)


class _Watched(_Environ):  # type: ignore[misc]
    """Replaces the class of `os.environ` and `os.environb`. Their other methods are built on the ones below."""

    def __getitem__(self, key: Any) -> Any:
        name = os.fsdecode(self.encodekey(key))
        if name not in _sent and name not in _assigned and name not in _listed:
            is_own, frame = reader(_PROXIES)
            if is_own:
                _notices.add("variable", name)
            elif frame and len(_read_by_libraries) < _MAX_READ:
                _read_by_libraries.setdefault(name, module_of(frame).partition(".")[0])
        return super().__getitem__(key)

    def __iter__(self) -> Iterator[Any]:
        is_own, frame = reader(_PROXIES | _READERS_OF_ALL)
        package = "" if is_own or frame is None else module_of(frame).partition(".")[0]
        if package and is_importing():
            package = _importing_package() or package
            _read_by_libraries.setdefault(f"{package.upper()}_*", package)
        elif package and package not in sys.stdlib_module_names and not _is_checked:
            _notices.add("library environment", package)
        elif is_own:
            # Reads of a copy cannot be seen, but the code probably spells the names or their prefix.
            _notices.add("environment", " ".join(sorted(set(_words(frame and frame.f_code)) - _sent)))
            _listed.update(_Environ.__iter__(os.environ))
        return super().__iter__()  # type: ignore[no-any-return]

    def __len__(self) -> int:
        iter(self)
        return super().__len__()  # type: ignore[no-any-return]

    def __repr__(self) -> str:
        iter(self)
        return super().__repr__()  # type: ignore[no-any-return]

    def __setitem__(self, key: Any, value: Any) -> None:
        super().__setitem__(key, value)
        self._assign(os.fsdecode(key), os.fsdecode(value))

    def __delitem__(self, key: Any) -> None:
        self.__getitem__(key)
        super().__delitem__(key)
        self._assign(os.fsdecode(key), None)

    def _assign(self, name: str, value: str | None) -> None:
        _note_if_late(name, value)
        # After `setdefault`, later calls read a value that the caller's variable would have replaced.
        if not _notices.has("variable", name):
            _assigned.add(name)


class Environment(CallHooks):
    """Reports reads of environment variables that the caller did not send."""

    _report: tuple[tuple[int, int], str] = (0, 0), ""

    def begin_item(self, item: Item) -> None:
        global _is_checked
        _is_checked = item.is_checked
        for variables in os.environ, getattr(os, "environb", None):
            if type(variables) is _Environ:
                variables.__class__ = _Watched

    def begin_initializer(self) -> None:
        global _is_initializing
        _is_initializing = True

    def begin_call(self) -> None:
        global _is_initializing
        _is_initializing = False
        _listed.clear()

    def end_item(self, item: Item) -> None:
        if item.is_checked:  # Devices that check each other have run different items before, but must report the same.
            return
        if (counts := (len(_read_ahead), len(_read_by_libraries))) != self._report[0]:
            packages = {name: package for name, (package, _) in _read_ahead.items()} | _read_by_libraries
            # A library may have set a default itself, as it then has on the caller's machine.
            values = read(os)
            self._report = counts, json.dumps([(name, it, values.get(name)) for name, it in packages.items()])
        if self._report[1]:
            item.sections["variables"] = self._report[1]
