"""Tells `verdict.js` when a program lacks a variable, lists a directory, or has an unchecked NumPy."""

import functools
import os
import sys
from collections.abc import Callable
from typing import Any

from . import numpy_hooks
from .overflow import is_own_namespace

_Environ: Any = type(os.environ)
_MAPPING_MODULES = ('os', 'collections.abc', '_collections_abc')
#: The home directory that stands for the submitter's, and Pyodide's own.
_HOME, _OWN_HOME = '/~', '/home/pyodide'

_report: Callable[[str], object]
_lack: Callable[[str, str], object]


def watch(
    is_active: bool, is_function: bool, report: Callable[[str], object], lack: Callable[[str, str], object]
) -> None:
    """Begins a job. The Python client's calls are not watched, and `command-io.js` sees the listings of a script."""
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
    if is_active and is_function:
        _watch_listings()


def check_numpy() -> None:
    """Call this for each shard, because NumPy may have been imported by an earlier job or into a snapshot."""
    if numpy_hooks.problem:
        _report(numpy_hooks.problem)


class _Watched(_Environ):  # type: ignore[misc]
    def __getitem__(self, name: str) -> Any:
        try:
            return super().__getitem__(name)
        except KeyError:
            _lack('variables', name)
            raise

    def __iter__(self) -> Any:
        """A copy that the program makes may stand in for any variable."""
        frame = sys._getframe(1)
        while frame.f_back and frame.f_globals.get('__name__') in _MAPPING_MODULES:
            frame = frame.f_back
        if is_own_namespace(frame.f_globals):
            _lack('variables', '*')
        return super().__iter__()


@functools.cache
def _watch_listings() -> None:
    """The import system lists directories too, but calls the functions of `posix` itself."""

    def watched(original: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(original)
        def list_directory(path: Any = None) -> Any:
            is_search = sys._getframe(1).f_globals.get('__name__') == 'importlib.metadata'
            if not isinstance(path, int) and not is_search:
                _lack('listed', os.path.abspath(os.fsdecode(path or os.curdir)))  # noqa: PTH100
            return original(path)

        return list_directory

    os.listdir, os.scandir = watched(os.listdir), watched(os.scandir)
