"""The program's code that calls have reached without naming it, and that their scope therefore does not cover.

Code that was loaded by a computed name may use any part of any module. So the results of such a process depend on the
whole files of all the program's modules that it has.
"""

from __future__ import annotations

import functools
import os
import sys
import time
from collections.abc import Collection, Iterable
from types import CodeType, FrameType, ModuleType

from ..._origins import is_library_path, is_own_namespace
from . import _accesses
from ._versions import CONTENT, MISSING_MODULE, UNKNOWN, Access, changed_at, version_of

_MAIN = ("__main__", "__mp_main__")
#: A forked process inherits this time, together with the modules that were loaded after it.
_STARTED = time.time_ns()
#: `_find_and_load` is at most this many frames below the code that runs a module.
_IMPORT_DEPTH = 8

#: Whether the program's code is running. The pool itself also imports and unpickles, to get its tasks.
is_in_call = False
#: The version of each of the program's modules that was imported under observation.
_imported: dict[str, object] = {}
#: The program's classes and functions that calls have unpickled, by module and name.
_unpickled: set[tuple[str, str]] = set()
#: The modules that calls have looked for in vain, each with the directories that were searched.
_missing: dict[Access, object] = {}
_has_loaded_by_name = False


def note_executed(code: object) -> None:
    global _has_loaded_by_name
    if not isinstance(code, CodeType) or code.co_filename.startswith("<"):
        return
    path = os.path.abspath(code.co_filename)
    if is_library_path(path) or not os.path.isfile(path):
        return
    frame = _accesses.direct_caller()
    if _is_importing(frame):
        _imported[path] = version_of(CONTENT, path)
    elif is_in_call:
        _accesses.note_read(CONTENT, code.co_filename)
        _has_loaded_by_name = True


def _is_importing(frame: FrameType) -> bool:
    """Whether `frame` runs a module for an import. A module that runs another file is further up the stack."""
    for _ in range(_IMPORT_DEPTH):
        if frame.f_code.co_name == "_find_and_load":
            return True
        if frame.f_code.co_name == "<module>" or frame.f_back is None:
            break
        frame = frame.f_back
    return False


def note_imported_by_name(module: ModuleType, *_: object) -> None:
    global _has_loaded_by_name
    if is_in_call and _file_of(module):
        _has_loaded_by_name = True


def note_searched(spec: object, module: str, directories: Iterable[object] | None, *_: object) -> None:
    """`directories` are those of the parent package, if there is one."""
    if spec is not None:  # The call may have built the module, or extended `sys.path`, and tried again.
        _missing.pop((MISSING_MODULE, module), None)
    elif is_in_call:
        searched = sys.path if directories is None else directories
        _missing[MISSING_MODULE, module] = tuple(it for it in searched if isinstance(it, str))


def note_unpickled(module: str, name: str) -> None:
    """Is called only while `is_in_call`."""
    if module in _MAIN:
        _unpickled.add((_MAIN[0], name))
    elif module not in sys.modules or _file_of(sys.modules[module]):
        _unpickled.add((module, name))


def versions(
    sources: Collection[str], definitions: Collection[tuple[str, str]], names: Collection[str], modules: Iterable[str]
) -> dict[Access, object]:
    """Returns the source files on whose whole content the results of this process depend, and the missing modules.

    The scope covers the used parts of `sources`, which are the `definitions`. `names` are those that its code uses.
    `modules` are further ones that count as a whole.
    """
    whole = [*modules, *(module for module, name in _unpickled if (module, name) not in definitions)]
    paths = {_file_of(sys.modules.get(it)) for it in whole} - {None}
    looks_up_modules = "__import__" in names or ("sys" in names and "modules" in names)
    if paths or _has_loaded_by_name or looks_up_modules:
        paths |= module_files()
    paths |= _imported.keys() - set(sources)
    return {(CONTENT, path): _loaded_version(path) for path in paths if path} | _missing


def module_files() -> frozenset[str]:
    """Returns the files of the program's loaded modules, except its script."""
    return _module_files(len(sys.modules))


@functools.lru_cache(maxsize=1)
def _module_files(_count: int) -> frozenset[str]:
    files = (_file_of(module) for name, module in sys.modules.copy().items() if name not in _MAIN)
    return frozenset(filter(None, files))


def _file_of(module: object) -> str | None:
    """Returns the file of one of the program's own modules."""
    if type(module) is not ModuleType or not is_own_namespace(vars(module)):
        return None
    file = vars(module).get("__file__")
    if not isinstance(file, str) or is_library_path(file):  # The script may be an installed program.
        return None
    return os.path.abspath(file)


def _loaded_version(path: str) -> object:
    """Returns the version that a module had when it was loaded. The user may have edited it since."""
    if path in _imported:
        return _imported[path]
    if os.path.exists(path) and changed_at(os.stat(path)) > _STARTED:
        return UNKNOWN
    return version_of(CONTENT, path)
