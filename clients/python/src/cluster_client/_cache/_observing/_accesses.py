"""The ordered log of this process's accesses, each with the facts that held at its moment.

`_observer.py` reports the accesses, and `_usage.py` decides what they mean.
"""

from __future__ import annotations

import functools
import os
import sys
import time
from collections.abc import Hashable, Iterable, Iterator
from types import CodeType, FrameType

from ..._origins import is_own_namespace
from ._paths import forget_links, paths_of
from ._usage import EnvironmentRead, Event, Move, Read, Target, VariableRead, Write
from ._versions import EXAMINED, LINK, SOURCE, STAMP, version_of

#: The kinds of input that cannot be observed. They are stored in records, so they must keep their spelling.
PROGRAM = "program"
NETWORK = "network"
SHARED_MEMORY = "shared-memory"

_OBSERVER_MODULES = frozenset(f"{__package__}._{it}" for it in ("accesses", "observer", "loaded_code", "wrappers"))
#: The packages that access files and variables only on behalf of their caller.
_INTERMEDIARIES = frozenset(("os", "genericpath", "pathlib", "runpy", "collections", "_collections_abc"))
#: The functions of those packages that tell no more than whether a path exists, and of which type it is.
_TESTS = frozenset(("exists", "lexists", "isdir", "isfile", "islink", "is_dir", "is_file", "is_symlink", "samefile"))
#: A call may look at a whole dataset without reading it. So examined files are hashed up to this many bytes, and this
#: many more for each second. The others are identified by their stamps, which also change with their content.
_EXAMINED_BYTES = 64 << 20
_EXAMINED_BYTES_PER_SECOND = 20 << 20

_log: list[Event] = []
#: Identifies the events whose repetition would tell nothing new.
_logged: set[Hashable] = set()
#: The very objects that the latest listing of the environment has given as names, by their ids.
_listed_names: dict[int, object] = {}
_began = time.monotonic()
_examined_bytes = 0


def take_log() -> list[Event]:
    """Returns the accesses since this was last called."""
    _logged.clear()
    forget_links()
    taken = _log.copy()
    del _log[: len(taken)]  # Another thread may just have added one.
    return taken


def add(event: Event) -> None:
    if _is_new(type(event), *event):
        _log.append(event)


def _is_new(*key: object) -> bool:
    if key in _logged:
        return False
    _logged.add(key)
    return True


def _used_paths(name: object, *, follows_link: bool) -> tuple[str, ...]:
    paths = paths_of(name, follows_link=follows_link)
    for resolved in paths[1:]:
        add(Target(resolved))
    return paths


def note_read(kind: str, name: object, *, is_check: bool = False) -> None:
    for path in _used_paths(name, follows_link=kind != LINK):
        if _is_new(Read, kind, path, is_check):
            _log.append(Read(kind, path, _version(kind, path), is_check))


def note_file(kind: str, name: object, *, is_check: bool = False) -> None:
    """Like `note_read`, for an access that may only be a library's look at the program's code."""
    if not isinstance(name, str | bytes | os.PathLike):
        return
    if os.fsdecode(name).endswith(".py") and (kind == EXAMINED or not is_by_program()):
        kind = SOURCE
    note_read(kind, name, is_check=is_check)


def _version(kind: str, path: str) -> object:
    global _examined_bytes
    if kind != EXAMINED:
        return version_of(kind, path)
    stamp = version_of(STAMP, path)
    if not isinstance(stamp, tuple):
        return stamp
    if _examined_bytes > _EXAMINED_BYTES + _EXAMINED_BYTES_PER_SECOND * (time.monotonic() - _began):
        return stamp
    version = version_of(EXAMINED, path)
    if version != stamp:
        _examined_bytes += stamp[0]
    return version


def note_write(name: object, *, can_create: bool, follows_link: bool = True, appends: bool = False) -> None:
    for path in _used_paths(name, follows_link=follows_link):
        creates = can_create and not os.path.lexists(path)
        if not _is_new(Write, path, creates, appends):
            continue
        if appends:
            _log.append(Write(path, creates, size_of(path)))
        else:
            _log.append(Write(path, creates))


def note_entry(name: object, *, can_create: bool) -> None:
    """Notes an operation on a directory's entry itself, which may be a link."""
    note_write(name, can_create=can_create, follows_link=False)


def note_move(source: object, target: object, *, removes_source: bool) -> None:
    if removes_source:
        note_entry(source, can_create=False)
    note_entry(target, can_create=True)
    for resolved_source in paths_of(source, follows_link=not removes_source)[-1:]:
        _log.extend(Move(resolved_source, it) for it in paths_of(target, follows_link=False))
    note_changed_links()


def note_changed_links() -> None:
    """A name that was already used may now stand for another file."""
    _logged.clear()
    forget_links()


def size_of(path: str) -> int:
    try:
        return os.path.getsize(path)
    except OSError:
        return 0


def note_variable(name: str | bytes) -> None:
    """Copying the environment looks up each name that the listing has given, which is not a read by name."""
    if _listed_names.get(id(name)) is name:
        return
    name = os.fsdecode(name)
    if os.name == "nt":
        name = name.upper()
    if (VariableRead, name, True) not in _logged:
        add(VariableRead(name, is_by_program()))


def note_listed_variables(names: Iterable[object]) -> None:
    global _listed_names
    _listed_names = {id(it): it for it in names}
    note_environment()


def note_environment() -> None:
    """Notes a use of all variables.

    A library that is being imported has nothing from the program yet, so it looks for variables that its own code
    names, as tqdm does for `TQDM_…`. `platform` starts programs that only describe the machine.
    """
    words: set[str] = set()
    frame: FrameType | None = direct_caller()
    while frame and not is_own_namespace(frame.f_globals):
        package = str(frame.f_globals.get("__name__")).partition(".")[0]
        if package == "platform" or frame.f_code.co_name == "_find_and_load":
            add(EnvironmentRead(frozenset(words)))
            return
        if package not in sys.stdlib_module_names and package != "cluster_client":
            words |= {package.upper(), *_words_of(frame.f_code)}
        frame = frame.f_back
    add(EnvironmentRead())


@functools.lru_cache(maxsize=64)
def _words_of(code: CodeType) -> set[str]:
    words = {it.upper().rstrip("_") for it in code.co_consts if type(it) is str and it.isidentifier()}
    return words.union(*(_words_of(it) for it in code.co_consts if type(it) is CodeType))


def is_by_program() -> bool:
    """Whether the access that is being noted was made on behalf of the program's own code."""
    return is_own_namespace([*_callers()][-1].f_globals)


def is_status_unseen() -> bool:
    """Whether the result of the `os.stat` that is being noted stays within a library, or within a test of the path."""
    *intermediaries, caller = _callers()
    return any(it.f_code.co_name in _TESTS for it in intermediaries) or not is_own_namespace(caller.f_globals)


def direct_caller() -> FrameType:
    """Returns the frame that has made the access that is being noted."""
    return next(_callers())


def _callers() -> Iterator[FrameType]:
    """Yields the frames from the direct caller to the first that is no intermediary."""
    frame = sys._getframe()
    while frame.f_back:
        module = str(frame.f_globals.get("__name__"))
        if module not in _OBSERVER_MODULES:
            if module.partition(".")[0] not in _INTERMEDIARIES:
                break
            yield frame
        frame = frame.f_back
    yield frame
