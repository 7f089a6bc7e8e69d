"""Turns the accesses of this process into events of the journal."""

from __future__ import annotations

import functools
import os
import sys
from collections.abc import Iterable, Iterator
from types import CodeType, FrameType

from ..._common._state import Uses
from ..._origins import is_own_namespace
from . import _journal
from ._journal import CHANGED, CHECKED, ENVIRONMENT, LISTED, LOG, READ, TREE, VARIABLE, WRITTEN
from ._paths import is_below, paths_of
from ._variables import TEMPORARY, is_of_session, is_of_terminal
from ._versions import MAX_HASHED_BYTES, listing_of, stamp_of, version_of

_OBSERVER_MODULES = frozenset(f"{__package__}._{it}" for it in ("accesses", "observer", "wrappers"))
#: These packages read files and variables for messages and for a notebook's own work.
_INDIFFERENT = frozenset(("linecache", "gettext", "IPython", "ipykernel", "debugpy"))
#: These pass the environment on to the pool's processes, which are observed themselves.
_POOL_PACKAGES = frozenset(("joblib", "loky", "multiprocess"))
#: A call may look at a whole dataset without reading it, so only small files are hashed then.
_MAX_EXAMINED_BYTES = 64 << 10
_MAX_USES = 200

#: Whether the program's call or initializer is running, which may be a function of the standard library.
is_in_call = False
#: A sample of the paths of the current task, for the advice on `--share`.
uses = Uses(set(), set(), set(), set(), set())
#: The paths that were written since `take_written`, each with its earlier size if it was only appended to.
_written: dict[str, int | None] = {}
#: Those of them that were created or emptied, so that their content is no input.
_made: set[str] = set()
_listings: dict[str, frozenset[tuple[str, bool]]] = {}
#: The very objects that the latest listing of the environment has given as names, by their ids.
_listed_names: dict[int, object] = {}


def _after_fork() -> None:
    for inherited in (*uses, _written, _made, _listings):
        inherited.clear()


if sys.platform != "win32":
    os.register_at_fork(after_in_child=_after_fork)


def take_written() -> dict[str, int | None]:
    global _written
    taken = _written
    _written = {}
    _made.clear()
    return taken


def take_uses(earlier: Uses | None) -> Uses:
    """Returns the sample so far, with an earlier one. The variables remain, because code often keeps their values."""
    global uses
    taken = uses
    uses = Uses(set(), set(), set(), set(), taken.variables)
    for sample, paths in zip(taken, earlier or ()):
        _sample(sample, paths)
    return taken


def _sample(sample: set[str], paths: Iterable[str]) -> None:
    if len(sample) < _MAX_USES:
        sample.update(paths)


def callers() -> Iterator[FrameType]:
    """Yields the frames from the one that makes the current access to the first outside the standard library."""
    frame: FrameType | None = sys._getframe(1)
    while frame:
        # IPython gives its cells a wrapper of `open`.
        if frame.f_globals.get("__name__") not in _OBSERVER_MODULES and frame.f_code.co_name != "_modified_open":
            yield frame
            if package_of(frame) not in sys.stdlib_module_names:
                return
        frame = frame.f_back


def package_of(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__")).partition(".")[0]


def _is_indifferent(frames: Iterable[FrameType]) -> bool:
    return any(it in _INDIFFERENT or (it == "cluster_client" and not is_in_call) for it in map(package_of, frames))


def note_read(name: object, *, is_opened: bool = True, is_check: bool = False) -> None:
    """Notes a path that the program or one of its libraries has used."""
    if _is_indifferent(callers()):
        return
    paths = add_input(name, is_opened=is_opened, is_check=is_check)
    if paths and not paths[0].endswith(".py") and os.path.exists(paths[0]) and not is_below(paths[0], _made):
        _sample(uses.read, paths[:1])


def add_input(name: object, *, is_opened: bool = True, is_check: bool = False) -> list[str]:
    paths = [it for it in paths_of(name) if it not in _made]
    kind = CHECKED if is_check else READ
    for path in paths:
        stamp = stamp_of(path)
        if _journal.is_new(kind, path, stamp, is_opened):
            _journal.add(kind, path, version_of(path, stamp, MAX_HASHED_BYTES if is_opened else _MAX_EXAMINED_BYTES))
            if isinstance(stamp, tuple) and not is_below(path, _made):
                note_if_temporary(path)
    return paths


def note_link(name: object) -> None:
    if not _is_indifferent(callers()):
        for path in paths_of(name, follows_link=False):
            if not is_below(path, _made):
                _journal.add_once(CHECKED, path + os.sep, stamp_of(path + os.sep))


def note_listing(name: object, *, has_entries: bool) -> None:
    """With `has_entries`, the caller can ask each entry for its size and time, which raises no event."""
    if _is_indifferent(callers()):
        return
    paths = paths_of(name)
    for path in paths:
        if not os.path.isdir(path):
            add_input(path)
            continue
        names = listing_of(path)
        if _journal.is_new(LISTED, path):
            _journal.add(LISTED, path, names)
        else:
            for changed in (os.path.join(path, it) for it, _ in names ^ _listings.get(path, names)):
                _journal.add(CHANGED, changed, stamp_of(changed))
        _listings[path] = names
        if not is_below(path, _made):
            _sample(uses.listed, paths[:1])
        if has_entries and _journal.is_new(CHECKED, path):
            for entry, _ in names:
                add_input(os.path.join(path, entry), is_opened=False, is_check=True)


def note_write(name: object, *, replaces: bool = False, appends: bool = False, follows_link: bool = True) -> None:
    """Must precede the operation. `replaces` means that nothing of an existing file's content remains."""
    packages = [*map(package_of, callers())]
    if _INDIFFERENT.intersection(packages):
        return
    # The main process writes the files of devices again when it reuses their results.
    is_log = "logging" in packages or (_journal.is_main and packages[-1] == "cluster_client")
    paths = paths_of(name, follows_link=follows_link)
    _sample(uses.appended if appends else uses.written, paths[:1])
    for path in paths:
        if is_log:
            _journal.add_once(LOG, path)
            continue
        stamp = stamp_of(path)
        if replaces or stamp is None:
            _made.add(path)
        add_output(path, (stamp[0] if isinstance(stamp, tuple) else 0) if appends else None)


def add_output(path: str, appended_at: int | None = None) -> None:
    if appended_at is not None:
        _journal.add_once(WRITTEN, path)
    elif path not in _written and any(_journal.is_new(WRITTEN, path, it) for it in ("first", "again")):
        _journal.add(WRITTEN, path, True)
    if appended_at is None or path not in _written:
        _written[path] = appended_at


def note_tree(name: object) -> None:
    for path in paths_of(name):
        _journal.add_once(TREE, path)


def note_if_temporary(path: str) -> None:
    """Calls that use a lasting file in the temporary directory depend on its place. The project may be in there."""
    directory = getattr(sys.modules.get("tempfile"), "tempdir", None)
    if not _journal.is_main and isinstance(directory, str) and path.startswith(directory + os.sep):
        for name in () if path.startswith(os.getcwd()) else TEMPORARY:
            _journal.add_once(VARIABLE, name)


def note_variable(name: str | bytes) -> None:
    """Copying the environment looks up each name that the listing has given, which is not a read by name."""
    if _listed_names.get(id(name)) is name:
        return
    name = os.fsdecode(name)
    if os.name == "nt":
        name = name.upper()
    if name in uses.variables and _journal.has(VARIABLE, name):
        return
    frames = [*callers()]
    if _is_indifferent(frames) or package_of(frames[-1]) in _POOL_PACKAGES:
        return
    is_by_program = is_own_namespace(frames[-1].f_globals) and "tempfile" not in map(package_of, frames)
    if _journal.is_main:  # It names its log or sizes its pool by these, and calls get them as globals or arguments.
        counts = not is_of_session(name)
    else:
        counts = is_by_program or not (is_of_terminal(name) or name in TEMPORARY)
    if counts:
        _journal.add_once(VARIABLE, name)
    if is_by_program and all(package_of(it) in ("os", "collections", "_collections_abc") for it in frames[:-1]):
        uses.variables.add(name)


def note_listed_variables(names: Iterable[object]) -> None:
    global _listed_names
    _listed_names = {id(it): it for it in names}
    note_environment()


def note_environment() -> None:
    """Notes a use of all variables.

    A library that is being imported has nothing from the program yet, so it looks for variables that its own code
    names, as tqdm does for `TQDM_…`. `platform` starts programs that only describe the machine.
    """
    frames = [*callers()]
    if _is_indifferent(frames) or package_of(frames[-1]) in _POOL_PACKAGES:
        return
    words: set[str] = set()
    frame: FrameType | None = frames[0]
    while frame and not is_own_namespace(frame.f_globals):
        package = package_of(frame)
        if package == "platform" or frame.f_code.co_name == "_find_and_load":
            _journal.add_once(ENVIRONMENT, "", frozenset(words))
            return
        if package not in sys.stdlib_module_names and package != "cluster_client":
            words |= {package.upper(), *_words_of(frame.f_code)}
        frame = frame.f_back
    _journal.add_once(ENVIRONMENT, "")


@functools.lru_cache(maxsize=64)
def _words_of(code: CodeType) -> set[str]:
    words = {it.upper().rstrip("_") for it in code.co_consts if type(it) is str and it.isidentifier()}
    return words.union(*(_words_of(it) for it in code.co_consts if type(it) is CodeType))
