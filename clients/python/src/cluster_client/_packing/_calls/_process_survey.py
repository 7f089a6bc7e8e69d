"""Reads the globals and settings of a process of a program's pool. Each such process imports this, so keep it light.

`_pool_processes.py` asks for them, and compares them with those that devices get.
"""

from __future__ import annotations

import contextlib
import datetime
import importlib
import math
import os
import pickle
import sys
import time
from collections.abc import Iterator, Mapping
from types import FunctionType
from typing import Any, NamedTuple

from ..._common._state import Call, Watch
from ..._support._variable import Variable
from . import _facts, _time_zone
from ._value_hash import value_hash

#: Stands for the hash of a variable that devices set in the same way as the process: the initializer has changed it,
#: or it comes with each task.
AS_ON_DEVICES = "as on devices"
#: The hash of a variable's value, None if it has none, or a word for a special case.
Hash = int | str | None
#: The variables that nobody has asked for may take this much CPU time to hash, or this share of the task's time.
_MIN_SECONDS = 0.05
_TIME_SHARE = 0.1
_UNBOUND = object()

#: The variables and classes that the initializer has changed, by their names in backquotes.
_initialized: set[str] = set()
#: The settings that the initializer has changed, as they were before. Devices run it too, and it may add to a value.
_uninitialized_settings: dict[str, Any] = {}


class Question(NamedTuple):
    #: The variables to hash however long that takes, besides those that the task's code can reach.
    variables: frozenset[Variable]
    #: The names of the environment variables that devices get.
    environment: tuple[str, ...]
    #: The time at which the run has begun, by `time.time`.
    began_at: float


class Answer(NamedTuple):
    hashes: dict[Variable, Hash]
    #: The pickled values of each module's settings.
    settings: dict[str, bytes]


@contextlib.contextmanager
def initializing(initializer: Call) -> Iterator[None]:
    """Notes the changes that the pool's initializer makes in this block."""
    watch = Watch([initializer], ())
    before = _changeable_settings()
    yield
    _initialized.update(watch.changed_variables())
    after = _changeable_settings()
    changed = (it for it in before if value_hash(before[it]) != value_hash(after.get(it)))
    _uninitialized_settings.update({it: before[it] for it in changed})


class Survey:
    """Create it before a task's calls, which may change settings, and ask for its `answer` after them."""

    def __init__(self, question: Question) -> None:
        self._question = question
        self._settings = {
            "os": {name: os.environ.get(name) for name in question.environment},
            "locale": _facts.of_locale(),
            "time": _time_zone.read(time),
            **_changeable_settings(),
            **_uninitialized_settings,
        }

    def answer(self, watch: Watch, task_seconds: float) -> Answer:
        """`watch` has the code of the calls."""
        settings = {}
        for name, values in (_changeable_settings() | self._settings).items():  # The calls may have imported a module.
            with contextlib.suppress(Exception):  # Devices then keep the main process's values.
                settings[name] = pickle.dumps(values)
        return Answer(self._hashes(watch, max(_MIN_SECONDS, _TIME_SHARE * task_seconds)), settings)

    def _hashes(self, watch: Watch, seconds: float) -> dict[Variable, Hash]:
        namespaces = {_module_of(it): it for it, _ in watch.globals if _is_imported(it)}
        deadline = time.thread_time() + seconds
        hashes: dict[Variable, Hash] = {}
        for variable in _reached_by(watch) - self._question.variables:
            remaining = deadline - time.thread_time()
            if remaining > 0 and (found := self._hash(variable, namespaces, remaining / 2)) is not None:
                hashes[variable] = found
        hashes |= {it: self._hash(it, namespaces, math.inf) for it in self._question.variables}
        for namespace, names in (it for it in watch.globals if not _is_imported(it[0])):
            hashes |= {Variable(_module_of(namespace), "", it): AS_ON_DEVICES for it in names & namespace.keys()}
        return hashes

    def _hash(self, variable: Variable, namespaces: Mapping[str, Mapping[str, Any]], seconds: float) -> Hash:
        if f"`{variable.class_name.rpartition('.')[2] or variable.name}`" in _initialized:
            return AS_ON_DEVICES
        try:
            namespace = namespaces.get(variable.module) or vars(importlib.import_module(variable.module))
        except Exception:
            namespace = {}
        return hash_of(variable, namespace, self._question.began_at, seconds)


def hash_of(variable: Variable, namespace: Mapping[str, Any], began_at: float, seconds: float = math.inf) -> Hash:
    """`namespace` has the globals of the variable's module."""
    for name in filter(None, variable.class_name.split(".")):
        namespace = getattr(namespace.get(name), "__dict__", {})
    value = namespace.get(variable.name, _UNBOUND)
    if value is _UNBOUND:
        return "unbound"
    if _is_time_since(began_at, value):  # Each process that imports a script has its own `START = time.time()`.
        return "a time of this run"
    return value_hash(value, seconds)


def _is_time_since(began_at: float, value: object) -> bool:
    if type(value) is datetime.datetime:
        with contextlib.suppress(OSError, OverflowError, ValueError):
            value = value.timestamp()
    return type(value) is float and began_at <= value <= time.time()


def _changeable_settings() -> dict[str, Any]:
    """Reads the settings of the imported modules, except logging, whose records the main process handles."""
    from ..._codec import _registry
    from ..._common._setting_readers import READERS, library_setting

    found = {}
    for name in filter(sys.modules.get, (*READERS, *_registry.MODULES)):
        with contextlib.suppress(Exception):  # The main process reports a setting that cannot be read.
            if name in READERS:
                found[name] = READERS[name](sys.modules[name])
            elif setting := library_setting(name):
                found[name] = setting.read(sys.modules[name])
    return found


def _reached_by(watch: Watch) -> set[Variable]:
    found: set[Variable] = set()
    for namespace, names in watch.globals:
        if _is_imported(namespace):
            found.update(Variable(_module_of(namespace), "", it) for it in names)
    for kind in watch.classes:
        if module := sys.modules.get(kind.__module__):
            data = (name for name, it in vars(kind).items() if type(it) is not FunctionType)
            found.update(Variable(_module_of(vars(module)), kind.__qualname__, it) for it in data)
    return {it for it in found if not it.name.startswith("__")}


def _module_of(namespace: Mapping[str, Any]) -> str:
    name = str(namespace.get("__name__"))
    return "__main__" if name == "__mp_main__" else name


def _is_imported(namespace: Mapping[str, Any]) -> bool:
    """False for the globals that a pickle has brought. A spawned script's module has only a copy of its globals."""
    name = str(namespace.get("__name__"))
    return name == "__mp_main__" or getattr(sys.modules.get(name), "__dict__", None) is namespace
