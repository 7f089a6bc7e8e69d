"""The facts of the caller's process. `_FACTS` says how each is sent, imitated, or reported when a call reads it."""

from __future__ import annotations

import codecs
import functools
import os
import random
import re
import sys
import time
from collections.abc import Callable
from typing import Any

from .._common import _notices, _remote
from .._common._import_hooks import when_imported
from .._common._protocol import is_c_locale
from . import _environment, _word_size
from ._call_hooks import CallHooks, Item, is_library

#: Packages that read the command line because their caller asks for it.
_PARSERS = frozenset(("argparse", "optparse", "getopt", "fileinput", "shlex", "click", "typer", "docopt", "fire"))
_LOCAL_TIME = re.compile(r"%[-^_EO]?[aAbBchprxX]")
#: The format type `n` is compiled code, which has no hook.
_LOCAL_NUMBER = re.compile(r""":[<>^+\d.]*n\}|format\(.*, ['"][<>^+\d.]*n['"]\)""")
_MAXSIZE = sys.maxsize
_PROCESS_IDS = range(1000, 1 << 22)

#: The values of `_packing/_calls/_facts.py`.
sent: dict[str, Any] = {}
Install = Callable[[Any, str], None]


class _Callers(dict[object, bool]):
    """By a frame's `__name__`: whether it runs the caller's code, or loads its values. Hot loops look this up."""

    def __missing__(self, name: object) -> bool:
        return self.setdefault(name, not is_library(sys._getframe(2)))


# A library's `exec` has globals without a name. numpy's `errstate` decorates compiled code that the caller has called.
_callers = _Callers({None: False, "numpy._core._ufunc_config": True})


def _value(get: Callable[[Any], Any]) -> Install:
    """The caller's code sees `get(module)`. Libraries keep the true value, on which their compiled parts rely."""

    def install(module: Any, name: str) -> None:
        values, otherwise, frame = (vars(module).pop(name), get(module)), vars(module).get("__getattr__"), sys._getframe
        if otherwise and hasattr(otherwise, "table"):
            otherwise.table[name] = values
            return

        def find(name: str) -> Any:
            if name in table:
                return table[name][_callers[frame(1).f_globals.get("__name__")]]
            if otherwise:
                return otherwise(name)
            raise AttributeError(f"module {module.__name__!r} has no attribute {name!r}")

        module.__getattr__ = find
        table = vars(find)["table"] = {name: values}

    return install


def _function(replacement: Callable[..., Any], *, is_for_libraries: bool = False) -> Install:
    """The caller's code calls `replacement(original, …)` instead."""

    def install(module: Any, name: str) -> None:
        original = getattr(module, name)

        def call(*arguments: Any, **named: Any) -> Any:
            if is_for_libraries or _callers[sys._getframe(1).f_globals.get("__name__")]:
                return replacement(original, *arguments, **named)
            return original(*arguments, **named)

        # Like a built-in function, it must not become a method as the attribute of a class.
        setattr(module, name, staticmethod(functools.wraps(original)(call)))

    return install


def _reported(fact: str, differs: Callable[..., object] = lambda *_, **__: True, **options: bool) -> Install:
    def call(original: Callable[..., Any], /, *arguments: Any, **named: Any) -> Any:
        if differs(*arguments, **named):
            _notices.add("fact", fact)
        return original(*arguments, **named)

    return _function(call, **options)


class _Arguments(list[str]):
    """`sys.argv` without the arguments that the caller has."""


def _watch_arguments(name: str) -> None:
    def method(self: _Arguments, *given: Any) -> Any:
        if (name, given) != ("__getitem__", (0,)) and _environment.reader(_PARSERS)[0]:
            _notices.add("fact", "arguments")
        return getattr(list, name)(self, *given)

    setattr(_Arguments, name, method)


for _name in "__getitem__ __iter__ __len__ __contains__ __eq__ __repr__ __add__ copy count index pop".split():  # noqa: SIM905
    _watch_arguments(_name)


class _Worker:
    """The result of `multiprocessing.current_process()`."""

    pid = ident = property(lambda _: os.getpid())

    def __init__(self, process: object) -> None:
        self._process = process

    def __getattr__(self, name: str) -> Any:
        if name == "_identity":
            _notices.add("fact", "number")
            return (1,)
        return f"PoolWorker-{self.pid}" if name in ("name", "_name") else getattr(self._process, name)

    def __repr__(self) -> str:
        return f"<Process name={self.name!r} parent={sent['parent']} started>"


def _encoding(given: str | None) -> Any:
    return sent["encoding"] if given in (None, "locale") else given


def _open(
    original: Any, /, file: Any, mode: str = "r", buffering: int = -1, encoding: Any = None, *a: Any, **k: Any
) -> Any:
    return original(file, mode, buffering, encoding if "b" in mode else _encoding(encoding), *a, **k)


def _sets_locale(category: int, locale: object = None) -> bool:  # noqa: ARG001
    return bool(sent["has_default_locale"]) if locale == "" else locale is not None and not is_c_locale(locale)


def _uses_local_time(*arguments: object) -> bool:
    return "LC_TIME" in sent["locale"] and any(isinstance(it, str) and _LOCAL_TIME.search(it) for it in arguments)


def _clamped(original: Any, /, *arguments: Any, **named: Any) -> Any:
    """For a function to which `sys.maxsize` means "no limit"."""
    return original(*(min(it, _MAXSIZE) if type(it) is int else it for it in arguments), **named)


#: By the condition in `write` under which they are needed: modules, their attributes, and the hook for these.
_FACTS: dict[str, list[tuple[str, str, Install]]] = {
    "always": [
        ("os posix", "getpid", _function(lambda original: facts.process_id(original()))),
        ("os posix", "getppid", _function(lambda _: sent["parent"])),
        ("os posix", "cpu_count process_cpu_count", _function(lambda _: sent["cores"])),
        ("multiprocessing", "cpu_count", _function(lambda _: sent["cores"])),
        ("multiprocessing", "current_process", _function(functools.cache(lambda original: _Worker(original())))),
        ("os posix platform socket _socket getpass", "uname node gethostname getlogin getuser", _reported("machine")),
        ("shutil", "which", _reported("program")),
        ("locale", "setlocale", _reported("locale", _sets_locale)),
    ],
    "locale": [
        ("locale", "localeconv", _function(lambda it: it() | sent["conventions"], is_for_libraries=True)),
        ("locale _locale", "strcoll strxfrm nl_langinfo getlocale", _reported("locale", lambda *_: sent["locale"])),
        ("time _strptime", "strftime _strptime", _reported("locale", _uses_local_time, is_for_libraries=True)),
    ],
    "encoding": [
        ("builtins io", "open", _function(_open, is_for_libraries=True)),
        ("io", "text_encoding", _function(lambda _, given, *__: _encoding(given), is_for_libraries=True)),
        ("locale", "getencoding getpreferredencoding", _function(lambda *_, **__: sent["encoding"])),
        ("numpy.lib._datasource", "_file_openers", lambda it, name: vars(it)[name]._file_openers.update({None: open})),
    ],
    "word size": [
        ("sys", "maxsize", _value(lambda _: sent["maxsize"])),
        ("csv _csv", "field_size_limit", _function(_clamped)),
        ("itertools", "islice", _value(lambda _: _word_size.islice)),
    ],
}


def write(_: object, values: dict[str, Any], __: object) -> None:
    """Applies the caller's facts."""
    sent.update(values)
    sys.argv = (_Arguments if values["has_more_arguments"] else list)(values["arguments"])
    _install("always")
    if values["locale"]:
        _install("locale")
    if values["maxsize"] > _MAXSIZE:
        _install("word size")
    if codecs.lookup(values["encoding"]).name != "utf-8":
        _install("encoding")


@functools.cache
def _install(condition: str) -> None:
    def hook(names: str, install: Install, module: Any) -> None:
        for name in filter(vars(module).__contains__, names.split()):
            install(module, name)

    for modules, names, install in _FACTS[condition]:
        for module in modules.split():
            when_imported(module, functools.partial(hook, names, install))


class Facts(CallHooks):
    """Gives the interpreter a process id, and explains the errors that come from its word size or version."""

    def __init__(self) -> None:
        self._is_checked = False
        self._entropy = self._id = 0

    def begin_item(self, item: Item) -> None:
        self._is_checked = item.is_checked
        self._entropy = self._entropy or hash(random.getstate())  # Drawing a number would change seeded results.

    def process_id(self, actual: int) -> int:
        """Pyodide has one id everywhere, but programs derive seeds and file names from theirs."""
        if self._is_checked:
            _notices.add("fact", "process")
        if self._is_checked or str(sys.platform) != "emscripten":
            return actual
        self._id = self._id or _PROCESS_IDS[hash((self._entropy, time.time_ns())) % len(_PROCESS_IDS)]
        return self._id

    def end_call(self, error: BaseException | None) -> None:
        if "LC_NUMERIC" in sent.get("locale", ()) and _remote.is_spelled(_LOCAL_NUMBER):
            _notices.add("fact", "locale")
        if sent.get("maxsize", 0) > _MAXSIZE and _word_size.has_unchecked_numpy():
            _notices.add("fact", "build")
        if error is None:
            return
        if sent.get("maxsize", 0) > _MAXSIZE and (fact := _word_size.cause_of(error)):
            _notices.add("fact", fact)
        if sent.get("python") != sys.version_info[:2] and (feature := _missing_feature(error)):
            _notices.add("version", f"{sys.version_info[0]}.{sys.version_info[1]} {feature}")


def _missing_feature(error: BaseException) -> str | None:
    if isinstance(error, SyntaxError):
        return "syntax" if any(it[0] == error.filename for it in _remote._active.sources) else None
    if isinstance(error, NameError):
        return f"builtins.{error.name}"
    if isinstance(error, ImportError):
        return ".".join(filter(None, (error.name, getattr(error, "name_from", None))))
    if isinstance(error, AttributeError) and isinstance(error.obj, type(sys)):
        return f"{error.obj.__name__}.{error.name}"
    if isinstance(error, AttributeError) and error.name:
        kind = error.obj if isinstance(error.obj, type) else type(error.obj)
        return f"{kind.__module__}.{kind.__name__}.{error.name}"
    return None


facts: Facts = Facts()
