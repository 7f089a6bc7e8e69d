"""Observes what a process that makes calls reads and writes, for the rest of its life.

Python raises an audit event for each file that it opens, whichever reference to `open` the code has. Only functions
without a sufficient event are wrapped, such as `os.stat`.
"""

from __future__ import annotations

import contextlib
import functools
import importlib.util
import os
import sys
from collections.abc import Callable, Iterator
from typing import Any

from ..._device._import_hooks import when_imported
from ..._origins import is_own_namespace
from . import _accesses, _loaded_code
from ._accesses import NETWORK, PROGRAM, SHARED_MEMORY, note_entry, note_file, note_read, note_write
from ._paths import database_file, in_directory, path_of_descriptor
from ._usage import Mention, Unobservable
from ._versions import CONTENT, ENTRIES, EXAMINED, LINK, LOG_SUFFIX, NAMES
from ._wrappers import Wrapper, paused, replace_in_modules, wrap

#: That includes the search for packages' metadata, which lists each directory of `sys.path`.
_IMPORT_SYSTEM = (
    "_frozen_importlib.",
    "_frozen_importlib_external.",
    "importlib._bootstrap.",
    "importlib._bootstrap_external.",
    "importlib.metadata.",
    "importlib_metadata.",
)
_SHELLS = ("sh", "bash", "zsh", "dash")
#: The function that notes each audit event. It gets the event's arguments.
_notes: dict[str, Callable[..., object]] = {}


@functools.cache
def observe() -> None:
    """Starts reporting to `_accesses` and `_loaded_code`."""
    _notes.update(
        {
            "open": _note_open,
            "os.listdir": functools.partial(_note_listing, has_entries=False),
            "os.scandir": functools.partial(_note_listing, has_entries=True),
            "os.mkdir": lambda path, _, directory: note_entry(in_directory(path, directory), can_create=True),
            "os.remove": _note_removal,
            "os.rmdir": _note_removal,
            "os.rename": functools.partial(_note_move, removes_source=True),
            "os.link": functools.partial(_note_move, removes_source=False),
            "os.symlink": _note_symlink,
            "os.truncate": lambda path, _: note_write(path, can_create=False),
            "os.utime": lambda path, _, __, directory: note_write(in_directory(path, directory), can_create=False),
            "os.fork": lambda: _note_program(["python"]),
            "os.system": _note_program,
            "os.posix_spawn": lambda _, args, __: _note_program(args),
            "subprocess.Popen": lambda _, args, directory, __: _note_program(args, directory),
            "socket.connect": lambda *_: _accesses.add(Unobservable((NETWORK, ""))),
            "sqlite3.connect": _note_database,
            "exec": _loaded_code.note_executed,
            "pickle.find_class": _loaded_code.note_unpickled,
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
    # The pool raises this event for each of its tasks, which may take only microseconds.
    if event == "pickle.find_class" and not _loaded_code.is_in_call:
        return
    if not paused.depth:
        with paused, contextlib.suppress(Exception):  # An exception would fail the program's operation.
            _notes[event](*arguments)


def _note_open(path: Any, mode: str | None, flags: int) -> None:
    mode = mode or _mode_of(flags)
    if "r" in mode or ("a" in mode and "+" in mode):
        is_module = str(path).endswith(".py") and _is_called_by_import_system()
        if not is_module:  # `_loaded_code` learns of a module when it runs.
            note_file(CONTENT, path)
    # `tempfile` opens a file under the name of its directory.
    if ("r" not in mode or "+" in mode) and not os.path.isdir(path):
        note_write(path, can_create="r" not in mode or bool(flags & os.O_CREAT), appends="a" in mode)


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
    path = in_directory(path, dir_fd)
    is_check = _accesses.is_status_unseen()
    note_file(EXAMINED, path, is_check=is_check)
    if not follow_symlinks:
        note_read(LINK, path, is_check=is_check)


def _note_test(path: object, *_: object, dir_fd: int | None = None, **__: object) -> None:
    note_file(EXAMINED, in_directory(path, dir_fd), is_check=True)


def _note_link(path: object, *, dir_fd: int | None = None) -> None:
    note_read(LINK, in_directory(path, dir_fd))


def _note_links_in(path: Any, **_: object) -> None:
    path = os.path.abspath(path)
    while os.path.dirname(path) != path:
        note_read(LINK, path, is_check=True)
        path = os.path.dirname(path)


def _note_listing(path: object, *, has_entries: bool) -> None:
    """With `has_entries`, the caller can ask each entry for its size and time, which raises no event."""
    caller = _accesses.direct_caller()
    package = str(caller.f_globals.get("__name__")).partition(".")[0]
    if (package == "cluster_client" and not _loaded_code.is_in_call) or _is_called_by_import_system():
        return
    if isinstance(path, int):
        path = path_of_descriptor(path)
    elif path is None:
        path = os.curdir
    # The standard library's `glob` and `os.walk` use only the entries' names and types.
    is_standard = package in sys.stdlib_module_names and not is_own_namespace(caller.f_globals)
    if has_entries and not is_standard:
        note_read(ENTRIES, path)
    else:
        note_read(NAMES, path, is_check=is_standard and _is_removing_tree(caller))


def _is_removing_tree(frame: Any) -> bool:
    """`shutil.rmtree` lists directories itself, or through `os.walk`."""
    return any(it and it.f_code.co_name.startswith("_rmtree") for it in (frame, frame.f_back))


def _is_called_by_import_system() -> bool:
    return f"{_accesses.direct_caller().f_globals.get('__name__')}.".startswith(_IMPORT_SYSTEM)


def _note_removal(path: Any, directory: int) -> None:
    path = in_directory(path, directory)
    note_entry(path, can_create=False)
    if os.path.islink(path):
        _accesses.note_changed_links()


def _note_move(source: object, target: object, source_in: int, target_in: int, *, removes_source: bool) -> None:
    _accesses.note_move(in_directory(source, source_in), in_directory(target, target_in), removes_source=removes_source)


def _note_symlink(_: object, link: object, directory: int) -> None:
    note_entry(in_directory(link, directory), can_create=True)
    _accesses.note_changed_links()


def _note_copy(source: object, target: object, *_: object) -> None:
    note_read(CONTENT, source)
    note_write(target, can_create=True)


def _note_database(database: object) -> None:
    path, is_writable = database_file(database)
    note_read(CONTENT, path)
    if is_writable:
        note_write(path, can_create=True)
    note_read(CONTENT, path + LOG_SUFFIX)


def _note_program(args: Any, directory: Any = None) -> None:
    _accesses.note_environment()
    if isinstance(args, str | bytes | os.PathLike):
        words = os.fsdecode(args).split()
    else:
        words = [os.fsdecode(it) for it in args]
    if os.path.basename(words[0]) in _SHELLS and words[1:2] == ["-c"]:
        words = words[2].split()
    _accesses.add(Unobservable((PROGRAM, os.path.basename(words[0]))))
    for word in words:
        for name in word, word.rpartition("=")[2]:
            _accesses.add(Mention(os.path.join(os.getcwd(), os.fsdecode(directory or ""), name.strip("\"'<>"))))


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
            _accesses.note_listed_variables(listed)
        return iter(listed)

    environment.__iter__ = names
    wrap(environment, "__getitem__", lambda _, name: _accesses.note_variable(name))
    for method in "__len__", "__repr__":
        wrap(environment, method, lambda _: _accesses.note_environment())


def _wrap_shared_memory(module: Any) -> None:
    wrap(module.SharedMemory, "__init__", lambda *_, **__: _accesses.add(Unobservable((SHARED_MEMORY, ""))))


def _wrap_windows_copy(winapi: Any) -> None:
    if hasattr(winapi, "CopyFile2"):
        wrap(winapi, "CopyFile2", _note_copy, hides_event=True)


def _wrap_imports() -> None:
    """Python raises no event if `importlib.import_module` gets a loaded module, or if a search finds nothing."""
    bootstrap: Any = importlib.import_module("importlib._bootstrap")
    bootstrap._gcd_import = _noting_result(bootstrap._gcd_import, _loaded_code.note_imported_by_name)
    bootstrap._find_spec = _noting_result(bootstrap._find_spec, _loaded_code.note_searched)
    vars(importlib.util)["_find_spec"] = bootstrap._find_spec


def _noting_result(original: Callable[..., Any], note: Callable[..., object]) -> Callable[..., Any]:
    """`note` gets the result, and then the positional arguments."""

    @functools.wraps(original)
    def wrapper(*args: Any, **kwargs: Any) -> Any:
        result = original(*args, **kwargs)
        if not paused.depth:
            with paused, contextlib.suppress(Exception):
                note(result, *args)
        return result

    return wrapper
