"""Observes what this process reads and writes, for the rest of its life.

Python raises an audit event for each file that it opens, whichever reference to `open` the code has. Only functions
without a sufficient event are wrapped, such as `os.stat`. The audit hook also runs for each call of `id`, which slows
`copy.deepcopy` by over a half, and other code hardly at all.
"""

from __future__ import annotations

import contextlib
import functools
import importlib
import os
import re
import sys
from collections.abc import Callable
from typing import Any

from .._device._import_hooks import when_imported
from . import _accesses, _journal, _loaded_code
from ._accesses import NETWORK, PROGRAM, SHARED_MEMORY, note_read, note_write, paused
from ._versions import CONTENT, ENTRIES, EXAMINED, LOG_SUFFIX, NAMES

_IMPORT_SYSTEM = ("_frozen_importlib", "importlib._bootstrap", "importlib.metadata", "importlib_metadata")
_SHELLS = ("sh", "bash", "zsh", "dash")
#: The function that notes each audit event. It gets the event's arguments.
_notes: dict[str, Callable[..., object]] = {}


@functools.cache
def observe_writes() -> None:
    """Starts reporting writes to the journal, and nothing else. That is all that the main process needs."""
    _notes.update(_write_events(_journal_write), open=_journal_open)
    _notes["sqlite3.connect"] = lambda database: _journal_write(_database_file(database)[0])
    sys.addaudithook(functools.partial(_on_event, _notes))


@functools.cache
def observe_all() -> None:
    """Starts reporting to `_accesses` and `_loaded_code` too, in a process that makes calls."""
    observe_writes()
    _notes.update(_write_events(note_write))
    _notes.update(
        {
            "open": _note_open,
            "os.listdir": functools.partial(_note_listing, has_entries=False),
            "os.scandir": functools.partial(_note_listing, has_entries=True),
            "os.rmdir": lambda path, directory: _accesses.note_removed_directory(_resolved(path, directory)),
            "os.system": _note_program,
            "os.posix_spawn": lambda _, args, __: _note_program(args),
            "subprocess.Popen": lambda _, args, directory, __: _note_program(args, directory),
            "socket.connect": lambda *_: _accesses.unchecked.add((NETWORK, "")),
            "sqlite3.connect": _note_database,
            "exec": _loaded_code.note_executed,
            "pickle.find_class": _loaded_code.note_unpickled,
        }
    )
    _wrap_file_functions()
    _wrap(type(os.environ), "__getitem__", lambda _, name: _accesses.note_variable(name))
    _wrap(type(os.environ), "__iter__", lambda _: _accesses.note_listed_variables())
    when_imported("multiprocessing.shared_memory", lambda it: _wrap(it.SharedMemory, "__init__", _note_shared_memory))
    when_imported("_winapi", _wrap_windows_copy)
    _wrap_import_by_name()


def _on_event(notes: dict[str, Callable[..., object]], event: str, arguments: tuple[Any, ...]) -> None:
    if event not in notes:
        return
    # The pool raises this event for each of its tasks, which may take only microseconds.
    if event == "pickle.find_class" and not _loaded_code.is_in_call:
        return
    if not paused.depth:
        with paused, contextlib.suppress(Exception):  # An exception would fail the program's operation.
            notes[event](*arguments)


def _write_events(note: Callable[[object], None]) -> dict[str, Callable[..., object]]:
    """Returns the notes of the events that change a file without opening it. Each calls `note` with its paths."""

    def note_last_has_directory(path: object, *others: Any) -> None:
        note(_resolved(path, others[-1]))

    def note_both(source: object, target: object, source_directory: int, target_directory: int) -> None:
        note(_resolved(source, source_directory))
        note(_resolved(target, target_directory))

    return {
        **dict.fromkeys(("os.mkdir", "os.remove", "os.rmdir", "os.utime"), note_last_has_directory),
        **dict.fromkeys(("os.rename", "os.link"), note_both),
        "os.symlink": lambda _, link, directory: note(_resolved(link, directory)),
        "os.truncate": lambda path, _: note(path),
        "_winapi.CopyFile2": lambda _, target, __: note(target),
    }


def _resolved(path: Any, directory: int | None) -> object:
    """Applies the argument `dir_fd`, which audit events give as -1 if there is none."""
    if directory is None or directory < 0:
        return path
    parent = _journal.path_of_descriptor(directory)
    return parent and os.path.join(parent, os.fsdecode(path))


def _mode_of(flags: int) -> str:
    if flags & os.O_APPEND:
        return "a"
    if flags & (os.O_TRUNC | os.O_EXCL | os.O_WRONLY):
        return "w"
    if flags & os.O_RDWR:
        return "r+"
    return "r"


def _is_written(path: Any, mode: str) -> bool:
    # `tempfile` opens a file under the name of its directory.
    return ("r" not in mode or "+" in mode) and not os.path.isdir(path)


def _journal_write(name: object) -> None:
    path = _accesses.path_of(name)
    if path:
        _journal.note_written(path)


def _journal_open(path: object, mode: str | None, flags: int) -> None:
    if _is_written(path, mode or _mode_of(flags)):
        _journal_write(path)


def _note_open(path: object, mode: str | None, flags: int) -> None:
    mode = mode or _mode_of(flags)
    if "r" in mode or ("a" in mode and "+" in mode):
        is_module = str(path).endswith(".py") and _is_called_by_import_system()
        if not is_module:  # `_loaded_code` learns of a module when it runs.
            note_read(CONTENT, path)
    if _is_written(path, mode):
        note_write(path, appends="a" in mode)


def _note_descriptor(path: object, flags: int, *_: object, dir_fd: int | None = None, **__: object) -> None:
    _note_open(_resolved(path, dir_fd), None, flags)


def _note_examined(path: object, *_: object, dir_fd: int | None = None, **__: object) -> None:
    note_read(EXAMINED, _resolved(path, dir_fd))


def _note_listing(path: object, *, has_entries: bool) -> None:
    """With `has_entries`, the caller can ask each entry for its size and time, which raises no event."""
    package = str(_accesses.direct_caller().f_globals.get("__name__")).partition(".")[0]
    if package == "cluster_client" or _is_called_by_import_system():
        return
    if isinstance(path, int):
        path = _journal.path_of_descriptor(path)
    elif path is None:
        path = "."
    # The standard library's `glob` and `os.walk` use only the entries' names and types.
    if has_entries and package not in sys.stdlib_module_names:
        note_read(ENTRIES, path)
    else:
        note_read(NAMES, path)


def _is_called_by_import_system() -> bool:
    """That includes the search for packages' metadata, which lists each directory of `sys.path`."""
    return str(_accesses.direct_caller().f_globals.get("__name__")).startswith(_IMPORT_SYSTEM)


def _note_copy(source: object, target: object, *_: object) -> None:
    note_read(CONTENT, source)
    note_write(target)


def _database_file(database: Any) -> tuple[str, bool]:
    """Returns the path of an SQLite database that may be given as a URI, and whether it is opened for writing."""
    name = os.fsdecode(database)
    if not name.startswith("file:"):
        return name, True
    from urllib.parse import unquote, urlsplit

    parts = urlsplit(name)
    path = unquote(parts.path)
    if os.name == "nt" and re.match("/[A-Za-z]:", path):
        path = path[1:]
    return path, "mode=ro" not in parts.query


def _note_database(database: object) -> None:
    path, is_writable = _database_file(database)
    note_read(CONTENT, path)
    if is_writable:
        note_write(path)
    note_read(CONTENT, path + LOG_SUFFIX)


def _note_program(args: Any, directory: Any = None) -> None:
    if isinstance(args, str | bytes | os.PathLike):
        words = os.fsdecode(args).split()
    else:
        words = [os.fsdecode(it) for it in args]
    if os.path.basename(words[0]) in _SHELLS and words[1:2] == ["-c"]:
        words = words[2].split()
    _accesses.unchecked.add((PROGRAM, os.path.basename(words[0])))
    for word in words:
        for name in word, word.rpartition("=")[2]:
            _accesses.named.add(os.path.join(os.fsdecode(directory or ""), name.strip("\"'<>")))


def _note_shared_memory(*_: object, **__: object) -> None:
    _accesses.unchecked.add((SHARED_MEMORY, ""))


class _Wrapper:
    """Notes each call of a function. It equals that function, because `shutil` looks it up in `os.supports_fd`."""

    def __init__(self, original: Any, note: Callable[..., object]) -> None:
        functools.update_wrapper(self, original)
        self._original = original
        self._note = note

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        if paused.depth:
            return self._original(*args, **kwargs)
        with paused:  # The note covers the function's own audit event, which may lack an argument.
            with contextlib.suppress(Exception):  # The function itself rejects wrong arguments.
                self._note(*args, **kwargs)
            return self._original(*args, **kwargs)

    def __get__(self, instance: object, _: object = None) -> Any:
        if instance is None or not hasattr(self._original, "__get__"):
            return self
        return functools.partial(self, instance)

    def __eq__(self, other: object) -> bool:
        return other is self or other is self._original

    def __hash__(self) -> int:
        return hash(self._original)

    def __reduce__(self) -> tuple[Any, ...]:
        """Pickles the function by name. Pickling the original would fail where this wrapper has taken its place."""
        import pkgutil

        return pkgutil.resolve_name, (f"{self._original.__module__}:{self._original.__qualname__}",)


def _wrap(owner: Any, name: str, note: Callable[..., object]) -> None:
    setattr(owner, name, _Wrapper(getattr(owner, name), note))


def _wrap_file_functions() -> None:
    """Replaces the functions that look at files, in each module that has already imported one of them."""
    tests = os.path.exists, os.path.lexists, os.path.isfile, os.path.isdir
    # On Windows, these tests are compiled code, which does not call `os.stat`.
    examiners: list[Any] = [os.stat, os.lstat, os.access, *(it for it in tests if type(it) is type(len))]
    wrappers = {id(it): _Wrapper(it, _note_examined) for it in examiners}
    wrappers[id(os.open)] = _Wrapper(os.open, _note_descriptor)  # Its audit event lacks `dir_fd`.
    names = {it.__name__.removeprefix("_path_") for it in (*examiners, os.open)}
    # The import system keeps the original functions, which it takes from the module `os.name`.
    owners: list[Any] = [it for name, it in sys.modules.copy().items() if type(it) is type(os) and name != os.name]
    for module, holder in ("pathlib", "_NormalAccessor"), ("glob", "_StringGlobber"):
        if hasattr(sys.modules.get(module), holder):
            owners.append(getattr(sys.modules[module], holder))
    for owner in owners:
        for name in vars(owner).keys() & names:
            wrapper = wrappers.get(id(getattr(owner, name)))
            if wrapper:
                setattr(owner, name, wrapper)


def _wrap_windows_copy(winapi: Any) -> None:
    if hasattr(winapi, "CopyFile2"):
        _wrap(winapi, "CopyFile2", _note_copy)


def _wrap_import_by_name() -> None:
    """Wraps the function behind `importlib.import_module`, which raises no event for a module that is loaded."""
    bootstrap: Any = importlib.import_module("importlib._bootstrap")
    original = bootstrap._gcd_import

    @functools.wraps(original)
    def import_by_name(*args: Any, **kwargs: Any) -> Any:
        module = original(*args, **kwargs)
        if not paused.depth:
            with paused, contextlib.suppress(Exception):
                _loaded_code.note_imported_by_name(module)
        return module

    bootstrap._gcd_import = import_by_name
