"""Imports: finding them in source text, running them ahead of time, and tracking a job's own modules."""

import ast
import contextlib
import gc
import importlib
import linecache
import re
import site
import sys
import zipimport
from collections.abc import Callable, Iterator
from importlib.machinery import ModuleSpec
from pathlib import Path
from types import ModuleType
from typing import Any, NamedTuple

from . import linalg_errors, numpy_hooks, seeding, wide_libraries

DATA = '/data'
SITE = site.getsitepackages()[0]

# It starts with a set of characters, which lets the search skip all others quickly.
_STATEMENT = re.compile(r'[\n;:][ \t]*(?:from[ \t]+([\w.]+)[ \t]+)?import[ \t]+(\([^()]*\)|(?:[\w., \t*]|\\\n)+)')
_NAME = re.compile(r'#.*|\bas\s+\w+|([\w.]+)')
# Any use of `environ` other than `environ.get(...)`, `... in environ` and reading `environ[...]`.
_SETS_VARIABLE = re.compile(r'(?<! in os\.)\benvironb?\b(?!\.get\b|\[[^\]\n]*\](?!\s*\+?=[^=]))')

#: Names of the imported modules that came from the job's files.
own_modules: set[str] = set()

#: The errors of extension modules that the browser cannot compile, by path. The loader reports one only once, and
#: afterwards pretends that the library is empty.
_compile_errors: dict[str, str] = {}

# importlib has no public hook around the execution of a module. The interpreter's version is pinned.
_bootstrap: Any = sys.modules['_frozen_importlib']
_load_unlocked: Callable[[ModuleSpec], ModuleType] = _bootstrap._load_unlocked


def load(spec: ModuleSpec) -> ModuleType:
    location = spec.origin or next(iter(spec.submodule_search_locations or ()), '')
    if location.startswith(f'{DATA}/'):
        own_modules.add(spec.name)
        return _load_unlocked(spec)
    if location in _compile_errors:
        raise ImportError(_compile_errors[location], name=spec.name, path=location)
    # Libraries create many objects and almost no garbage while they are imported.
    collects = gc.isenabled()
    gc.disable()
    try:
        module = _load_unlocked(spec)
    except ImportError as error:
        if error.path == location and 'CompileError: ' in str(error):
            _compile_errors[location] = str(error)
        raise
    finally:
        if collects:
            gc.enable()
    if spec.name == 'numpy':
        numpy_hooks.install(module)
        linalg_errors.install(module)
    elif spec.name == seeding.NUMPY:
        seeding.seed_numpy()
    elif location.endswith('.so'):
        numpy_hooks.hook_extension(module)
    wide_libraries.switch(spec.name, module)
    return module


def install(loader: Callable[[ModuleSpec], ModuleType] = load) -> None:
    _bootstrap._load_unlocked = loader
    # File times cannot tell two versions of a job's module apart.
    sys.dont_write_bytecode = True


def refresh() -> None:
    """Makes the wheels importable that were added to the file system."""
    importlib.invalidate_caches()
    site.addsitedir(SITE)


def forget_data() -> None:
    """Clears all that the import system has cached about the job's files."""
    caches: list[dict[str, Any]] = [sys.path_importer_cache, linecache.cache, vars(zipimport)['_zip_directory_cache']]
    for cache in caches:
        for path in [path for path in cache if str(path).startswith(DATA)]:
            del cache[path]


def imported_by(source: str, package: str = '') -> Iterator[str]:
    """Yields the absolute names that `source` imports, parents first. Some are attributes and not modules."""
    for origin, members in _STATEMENT.findall(f'\n{source}'):
        if origin.startswith('.'):
            relative = origin.lstrip('.')
            base = package.rsplit('.', len(origin) - len(relative) - 1)[0]
            origin = f'{base}.{relative}' if relative else base
        if origin:
            yield from with_parents(origin)
        for member in filter(None, _NAME.findall(members)):
            yield from [f'{origin}.{member}'] if origin else with_parents(member)


def with_parents(name: str) -> list[str]:
    parts = name.split('.')
    return ['.'.join(parts[: end + 1]) for end in range(len(parts))]


def import_packages(source: str) -> None:
    """Imports the wheel modules that `source` and its sibling modules name, so that no shard spends its time on it.

    Imports nothing if code that has yet to run sets an environment variable, which a package may read on its import.
    """
    installed = {path.name.partition('.')[0] for path in Path(SITE).iterdir()} - {__package__, 'README'}
    if not installed:
        return
    modules = _with_siblings(source)
    if any(map(_will_set_variables, modules)):
        return
    names = dict.fromkeys(name for it in modules for name in imported_by(it.source, it.package))
    for name in names:
        # The program's own import statement reports a failure, if it is ever reached.
        with contextlib.suppress(Exception, SystemExit):
            if name.partition('.')[0] in installed and not name.endswith('__main__') and not _sibling(name):
                importlib.import_module(name)
    # NumPy imports this on first use.
    if 'numpy' in sys.modules and any('.random' in it.source for it in modules):
        with contextlib.suppress(Exception):
            importlib.import_module(seeding.NUMPY)


class _Module(NamedTuple):
    """The program, or a module among the job's files."""

    name: str
    package: str
    source: str


def _with_siblings(source: str) -> list[_Module]:
    """Returns the program, and the modules among the job's files that it imports, directly or not."""
    modules = [_Module('job', '', source)]
    seen = set()
    for module in modules:
        for name in imported_by(module.source, module.package):
            if name not in seen and (sibling := _sibling(name)):
                modules.append(sibling)
            seen.add(name)
    return modules


def _will_set_variables(module: _Module) -> bool:
    if not _SETS_VARIABLE.search(module.source):
        return False
    if module.name not in sys.modules:
        return True
    # Its top level has run.
    functions = (it for it in ast.walk(ast.parse(module.source)) if isinstance(it, ast.FunctionDef | ast.Lambda))
    return any(_SETS_VARIABLE.search(ast.unparse(it)) for it in functions)


def _sibling(name: str) -> _Module | None:
    stem = Path(DATA, *name.split('.'))
    for path, package in (stem / '__init__.py', name), (Path(f'{stem}.py'), name.rpartition('.')[0]):
        with contextlib.suppress(OSError):
            return _Module(name, package, path.read_text('utf-8-sig', errors='replace'))
    return None
