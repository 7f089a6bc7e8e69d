"""Tells `verdict.js` when a program misses a variable of its caller, lists its directory, or has an unchecked NumPy."""

import functools
import os
import sys
from collections.abc import Callable
from typing import Any

from . import numpy_hooks
from .overflow import is_own_namespace

_Environ: Any = type(os.environ)
_MAPPING_MODULES = ('os', 'collections.abc', '_collections_abc')

_variables: list[str] = []
_directory: str | None = None
_report: Callable[[str], object]


def watch(variables: str, has_directory: bool, report: Callable[[str], object]) -> None:
    """Begins a job. `variables` are separated by spaces, and one that ends in `*` stands for all that begin so."""
    global _variables, _directory, _report
    _variables, _report = variables.split(), report
    _directory = os.path.abspath(os.curdir) if has_directory else None  # noqa: PTH100
    if type(os.environ) in (_Environ, _Watched):
        os.environ.__class__ = _Watched if _variables else _Environ
    if has_directory:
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
            if name in _variables:
                _report_variable(name)
            raise

    def __iter__(self) -> Any:
        """A copy that the program makes may stand in for any variable that it names."""
        names = list(super().__iter__())
        frame = sys._getframe(1)
        while frame.f_back and frame.f_globals.get('__name__') in _MAPPING_MODULES:
            frame = frame.f_back
        if is_own_namespace(frame.f_globals):
            for it in _variables:
                if not any(name.startswith(it[:-1]) if it.endswith('*') else name == it for name in names):
                    _report_variable(it)
        return iter(names)


def _report_variable(name: str) -> None:
    _report(f'the program read the environment variable {name}, which devices lack. Pass it with --arg')


@functools.cache
def _watch_listings() -> None:
    """The import system lists directories too, but calls the functions of `posix` itself."""

    def watched(original: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(original)
        def list_directory(path: Any = None) -> Any:
            if not isinstance(path, int) and os.path.abspath(os.fsdecode(path or os.curdir)) == _directory:  # noqa: PTH100
                _report('the program listed the working directory, whose files devices lack. Pass them with --input')
            return original(path)

        return list_directory

    os.listdir, os.scandir = watched(os.listdir), watched(os.scandir)
