"""Observes what a process reads and writes, for the rest of its life.

Python raises an audit event for each file that it opens, whichever reference to `open` the code has. Only functions
without a sufficient event are wrapped, such as `os.stat`.
"""

from __future__ import annotations

import contextlib
import functools
import importlib.util
import os
import sys
from collections.abc import Callable, Iterable, Iterator
from importlib.machinery import EXTENSION_SUFFIXES
from types import CodeType
from typing import Any

from ..._common._import_hooks import when_imported
from ..._origins import is_own_namespace
from . import _accesses, _journal, _named
from ._accesses import callers, note_read, note_write, package_of
from ._paths import database_file, forget_links, in_directory, path_of_descriptor, paths_of
from ._versions import LOG_SUFFIX
from ._wrappers import Wrapper, paused, replace_in_modules, wrap

#: That includes the search for packages' metadata, which lists each directory of `sys.path`.
_IMPORT_SYSTEM = ("_frozen_importlib", "_frozen_importlib_external", "importlib", "importlib_metadata")
#: The functions that tell no more than whether a path exists, and of which type it is.
_TESTS = frozenset(("exists", "lexists", "isdir", "isfile", "islink", "is_dir", "is_file", "is_symlink", "samefile"))

#: Whether this process has opened shared memory, through which its calls may change state.
has_shared_memory = False
#: The function that notes each audit event. It gets the event's arguments.
_notes: dict[str, Callable[..., object]] = {}


@functools.cache
def observe() -> None:
    """Starts reporting to `_accesses`."""
    _notes.update(
        {
            "open": _note_open,
            "os.listdir": functools.partial(_note_listing, has_entries=False),
            "os.scandir": functools.partial(_note_listing, has_entries=True),
            "os.mkdir": _note_directory,
            "os.remove": _note_entry,
            "os.rmdir": _note_entry,
            "os.rename": functools.partial(_note_move, removes_source=True),
            "os.link": functools.partial(_note_move, removes_source=False),
            "os.symlink": lambda _, link, directory: _note_entry(link, directory),
            "os.truncate": lambda path, _: note_write(path),
            "os.utime": lambda path, _, __, directory: note_write(in_directory(path, directory)),
            "os.system": _note_program,
            "os.posix_spawn": lambda _, args, __: _note_program(args),
            "subprocess.Popen": lambda _, args, directory, __: _note_program(args, directory),
            "sqlite3.connect": _note_database,
            "exec": _note_executed,
            "import": lambda _, extension, *__: _accesses.add_input(extension),
            "ctypes.dlopen": note_read,
        }
    )
    with paused:
        sys.addaudithook(_on_event)
        _wrap_file_functions()
        _wrap_environment()
        when_imported("multiprocessing.shared_memory", _wrap_shared_memory)
        when_imported("_winapi", _wrap_windows_copy)
        _wrap_imports()


def _on_event(event: str, arguments: tuple[Any, ...]) -> None:
    if event not in _notes:  # Python raises events even for `id()`, so this path must be short.
        return
    if not paused.depth:
        with paused, contextlib.suppress(Exception):  # An exception would fail the program's operation.
            _notes[event](*arguments)


def _note_open(path: Any, mode: str | None, flags: int) -> None:
    mode = mode or _mode_of(flags)
    if "r" in mode or ("a" in mode and "+" in mode):
        note_read(path)
    # `tempfile` opens a file under the name of its directory.
    if ("r" not in mode or "+" in mode) and not os.path.isdir(path):
        note_write(path, replaces=bool(flags & os.O_TRUNC), appends="a" in mode)


def _mode_of(flags: int) -> str:
    if flags & os.O_APPEND and flags & os.O_RDWR:
        return "a+"
    if flags & os.O_APPEND:
        return "a"
    if flags & (os.O_TRUNC | os.O_EXCL | os.O_WRONLY):
        return "w"
    if flags & (os.O_RDWR | os.O_CREAT):
        return "r+"
    return "r"


def _note_descriptor(path: object, flags: int, *_: object, dir_fd: int | None = None, **__: object) -> None:
    _note_open(in_directory(path, dir_fd), None, flags)


def _note_status(path: object, *, dir_fd: int | None = None, follow_symlinks: bool = True) -> None:
    *intermediaries, caller = callers()
    # A library examines a path before it writes there, or before its compiled code reads it.
    is_check = any(it.f_code.co_name in _TESTS for it in intermediaries) or not is_own_namespace(caller.f_globals)
    path = in_directory(path, dir_fd)
    note_read(path, is_opened=False, is_check=is_check)
    if not follow_symlinks and os.path.islink(path):  # type: ignore[arg-type]
        _accesses.note_link(path)


def _note_test(path: object, *_: object, dir_fd: int | None = None, **__: object) -> None:
    note_read(in_directory(path, dir_fd), is_opened=False, is_check=True)


def _note_link(path: object, *, dir_fd: int | None = None) -> None:
    _accesses.note_link(in_directory(path, dir_fd))


def _note_links_in(path: Any, **_: object) -> None:
    path = os.path.abspath(path)
    while os.path.dirname(path) != path:
        _accesses.note_link(path)
        path = os.path.dirname(path)


def _note_listing(path: object, *, has_entries: bool) -> None:
    package = package_of(next(callers()))
    if package in _IMPORT_SYSTEM:
        return
    if isinstance(path, int):
        path = path_of_descriptor(path)
    elif path is None:
        path = os.curdir
    # The standard library's `glob` and `os.walk` use only the entries' names and types.
    _accesses.note_listing(path, has_entries=has_entries and package not in sys.stdlib_module_names)


def _note_directory(path: Any, _: int, directory: int) -> None:
    path = in_directory(path, directory)
    if not os.path.lexists(path):
        note_write(path)
        _accesses.note_tree(path)


def _note_entry(path: object, directory: int) -> None:
    """Notes an operation on a directory's entry itself, which may be a link."""
    note_write(in_directory(path, directory), follows_link=False)
    forget_links()


def _note_move(source: Any, target: object, source_in: int, target_in: int, *, removes_source: bool) -> None:
    source = in_directory(source, source_in)
    target = in_directory(target, target_in)
    if os.path.isdir(source):  # Its files may be read under their new names.
        for directory, _, names in os.walk(source):
            for name in names:
                note_read(os.path.join(directory, name), is_opened=False)
        _accesses.note_tree(source)
        _accesses.note_tree(target)
    else:
        note_read(source)
    if removes_source:
        note_write(source, follows_link=False)
    note_write(target, replaces=True, follows_link=False)
    forget_links()


def _note_copy(source: object, target: object, *_: object) -> None:
    note_read(source)
    note_write(target, replaces=True)


def _note_database(database: object) -> None:
    """Nothing shows whether a connection writes. Calls are taken to read, and the main process to add rows."""
    path, is_writable = database_file(database)
    if path in ("", ":memory:"):
        return
    if is_writable and (_journal.is_main or not os.path.exists(path)):
        for suffix in "", LOG_SUFFIX:
            note_write(path + suffix, appends=_journal.is_main)
    note_read(path)
    note_read(path + LOG_SUFFIX)
    for scratch in (*paths_of(f"{path}-journal"), *paths_of(f"{path}-shm")):
        _journal.add_once(_journal.LOG, scratch)


def _note_program(args: Any, directory: Any = None) -> None:
    _accesses.note_environment()
    if _journal.is_main and package_of([*callers()][-1]) == "cluster_client":
        return
    texts = [*map(os.fsdecode, [args] if isinstance(args, str | bytes | os.PathLike) else args)]
    if not _journal.is_main:
        _named.note_words(texts)
    words = {word for text in texts for word in (text, *text.split())}
    names = {name.strip("\"'<>") for word in words for name in (word, word.rpartition("=")[2])}
    _named.note_names(os.path.join(os.fsdecode(directory or ""), it) for it in names if it)


def _note_executed(code: object) -> None:
    """Python may load a module from its bytecode, without opening its source."""
    if not isinstance(code, CodeType) or code.co_filename.startswith("<"):
        return
    if package_of(next(callers())) in _IMPORT_SYSTEM:
        _accesses.add_input(code.co_filename)


def _note_missing_module(module: str, directories: Iterable[object] | None) -> None:
    """`directories` are those of the parent package, if there is one."""
    name = module.rpartition(".")[2]
    for directory in sys.path if directories is None else directories:
        if isinstance(directory, str) and paths_of(directory):
            for suffix in "", ".py", EXTENSION_SUFFIXES[0]:
                _accesses.add_input(os.path.join(directory, name + suffix), is_check=True)


def _wrap_file_functions() -> None:
    tests: list[Any] = [os.path.exists, os.path.lexists, os.path.isfile, os.path.isdir]
    # On Windows, these tests are compiled code, which does not call `os.stat`.
    compiled_tests = [it for it in tests if type(it) is type(len)]
    wrappers = [
        *(Wrapper(it, _note_test) for it in (os.access, *compiled_tests)),
        Wrapper(os.stat, _note_status),
        Wrapper(os.lstat, functools.partial(_note_status, follow_symlinks=False)),
        Wrapper(os.readlink, _note_link),
        Wrapper(os.open, _note_descriptor, hides_event=True),  # Its audit event lacks `dir_fd`.
    ]
    if os.name == "nt":  # There, it does not call `os.readlink`.
        wrappers.append(Wrapper(os.path.realpath, _note_links_in))
    replace_in_modules(wrappers)


def _wrap_environment() -> None:
    """The other methods of `os.environ` and `os.environb` are built on these."""
    environment: Any = type(os.environ)
    original = environment.__iter__

    def names(self: object) -> Iterator[object]:
        listed = list(original(self))
        if not paused.depth:
            with paused:
                _accesses.note_listed_variables(listed)
        return iter(listed)

    environment.__iter__ = names
    wrap(environment, "__getitem__", lambda _, name: _accesses.note_variable(name))
    for method in "__len__", "__repr__":
        wrap(environment, method, lambda _: _accesses.note_environment())


def _wrap_shared_memory(module: Any) -> None:
    def note(*_: object, **__: object) -> None:
        global has_shared_memory
        has_shared_memory |= not _journal.is_main

    wrap(module.SharedMemory, "__init__", note)


def _wrap_windows_copy(winapi: Any) -> None:
    if hasattr(winapi, "CopyFile2"):
        wrap(winapi, "CopyFile2", _note_copy, hides_event=True)


def _wrap_imports() -> None:
    """Python raises no event if a search for a module finds nothing."""
    bootstrap: Any = importlib.import_module("importlib._bootstrap")
    original = bootstrap._find_spec

    @functools.wraps(original)
    def find_spec(name: str, path: Iterable[object] | None, target: object = None) -> Any:
        spec = original(name, path, target)
        if spec is None and not paused.depth:
            with paused, contextlib.suppress(Exception):
                _note_missing_module(name, path)
        return spec

    bootstrap._find_spec = vars(importlib.util)["_find_spec"] = find_spec
