"""Tells `verdict.js` when a program lacks a variable or has an unchecked NumPy, and which code looks for a path."""

import os
import sys
from collections.abc import Callable
from typing import Any

from . import numpy_hooks
from .overflow import is_own_namespace

_Environ: Any = type(os.environ)
_MAPPING_MODULES = ('os', 'collections.abc', '_collections_abc')
#: These examine paths on behalf of their callers.
_PATH_MODULES = ('genericpath', 'glob', 'os', 'pathlib')
_IMPORT_MODULES = ('importlib', '_frozen_importlib_external', 'pkgutil')
#: These examine a path that they are about to write, and write the same whatever they find.
_WRITING_PACKAGES = frozenset((*sys.stdlib_module_names, 'PIL', '_cluster', '_pyodide', 'pyodide'))
#: The home directory that stands for the submitter's, and Pyodide's own.
_HOME, _OWN_HOME = '/~', '/home/pyodide'

_report: Callable[[str], object]
_lack: Callable[[str], object]


def watch(is_active: bool, report: Callable[[str], object], lack: Callable[[str], object]) -> None:
    """Begins a job. The Python client's calls are not watched."""
    global _report, _lack
    _report, _lack = report, lack
    if type(os.environ) in (_Environ, _Watched):
        os.environ.__class__ = _Watched if is_active else _Environ
    if is_active:
        os.makedirs(_HOME, exist_ok=True)  # noqa: PTH103
        os.environ['HOME'] = _HOME
        # Pyodide's is the root, where a search for a program would pass for one for a file of the user.
        if os.environ.get('PATH') == '/':
            os.environ['PATH'] = '/usr/bin'
    elif os.environ.get('HOME') == _HOME:
        os.environ['HOME'] = _OWN_HOME


def check_numpy() -> None:
    """Call this for each shard, because NumPy may have been imported by an earlier job or into a snapshot."""
    if numpy_hooks.problem:
        _report(numpy_hooks.problem)


class _Watched(_Environ):  # type: ignore[misc]
    def __getitem__(self, name: str) -> Any:
        try:
            return super().__getitem__(name)
        except KeyError:
            _lack(name)
            raise

    def __iter__(self) -> Any:
        """A copy that the program makes may stand in for any variable."""
        frame = sys._getframe(1)
        while frame.f_back and frame.f_globals.get('__name__') in _MAPPING_MODULES:
            frame = frame.f_back
        if is_own_namespace(frame.f_globals):
            _lack('*')
        return super().__iter__()


def _caller() -> int:
    """Tells `verdict.js`, from within a system call, who has asked for a path. The result is one of its `Caller`."""
    frame = sys._getframe().f_back
    while frame:
        package = str(frame.f_globals.get('__name__')).partition('.')[0]
        if package not in _PATH_MODULES:
            if package in _IMPORT_MODULES:
                return 2
            return 1 if package in _WRITING_PACKAGES and not is_own_namespace(frame.f_globals) else 0
        frame = frame.f_back
    return 1


CALLER_ADDRESS = id(_caller)
