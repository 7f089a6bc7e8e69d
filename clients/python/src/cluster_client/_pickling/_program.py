"""The program that devices run for calls, and the definitions that travel beside it.

The program is the same for all functions that import the same modules, so devices keep it loaded. It is short, because
server and device copy and hash it for every job: this package's modules are in a file of the job. Definitions travel as
source, which any version of Python can run, with their current state pickled.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from importlib import resources
from typing import Any, NamedTuple

from .._errors import CannotTravel
from . import _shared
from ._blame import blamed
from ._definitions import FAILURES
from ._libraries import Mode
from ._modules import PACKAGE, Needs
from ._payload import Payload
from ._source import Definition
from ._stamp import Stamp

#: The parts of this package that also run on devices.
_DEVICE_MODULES = ("_current", "_errors")
_DEVICE_PACKAGES = ("_adapters", "_codec", "_device")
#: The name of `sources()` among the files of a job.
SOURCES_FILE = ".cluster-client.json"

_PROGRAM = '''\
"""Runs calls of Python functions for cluster_client. The functions are in the job's arguments and files."""

import importlib.machinery
import json
import pathlib
import sys

FILE = pathlib.Path("/data/{file}")


class Importer:
    def find_spec(self, name, path, target=None):
        if name in SOURCES:
            is_package = any(it.startswith(name + ".") for it in SOURCES)
            return importlib.machinery.ModuleSpec(name, self, is_package=is_package)

    def create_module(self, spec):
        return None

    def exec_module(self, module):
        exec(compile(SOURCES[module.__name__], "<" + module.__name__ + ">", "exec"), vars(module))


if "cluster_client" not in sys.modules:
    SOURCES = json.loads(FILE.read_bytes())
    sys.meta_path.insert(0, Importer())

from cluster_client._device import _runner

FILE.unlink(missing_ok=True)  # Functions that list the directory expect the caller's files.

# Imports at the top level do not count towards the time limit. A call reports those that fail.
for name in {imports!r}:
    try:
        __import__(name)
    except Exception:
        pass

PACKAGES = {packages}


def run({parameters}):
    return _runner.run(PACKAGES, {parameters})
'''


class Packed(NamedTuple):
    """Functions and classes, as they were at one moment."""

    #: The input of `_remote.Scope.load()`, and its hash.
    payload: bytes
    key: str
    needs: Needs
    #: The caller's files, by the names that tracebacks of devices have for them.
    source_paths: Mapping[str, str]
    #: The classes whose instances may come back.
    classes: Sequence[type]
    #: The definitions with their globals.
    code: Sequence[tuple[Definition, Mapping[str, Any]]]
    #: All globals of which devices get a part, and whether code looks up computed names in them.
    namespaces: Sequence[tuple[dict[str, Any], bool]]


# Cached results that needed a search for computed names, which pickles all of a script's code.
_searches: dict[object, tuple[Stamp, Packed]] = {}
_MAX_SEARCHES = 4


def packed(function: object, mode: Mode = Mode.EXECUTOR) -> Packed:
    """Packs a callable with all that it uses. Raises `CannotTravel`, with the reason, if something cannot be sent."""
    check_callable(function)
    return packed_all([function], mode)


def packed_initializer(initializer: Callable[..., object], arguments: Iterable[Any]) -> Packed:
    """Packs an initializer with its arguments, which may hold locks."""
    with _shared.accepting_locks():
        return packed(partial(initializer, *arguments))


def packed_all(definitions: Sequence[object], mode: Mode = Mode.EXECUTOR) -> Packed:
    """Packs several functions and classes, which then share their modules."""
    try:
        payload = Payload(definitions, mode)
        search = payload.search_key()
        if (known := _searches.get(search)) and known[0].is_current():
            return known[1]
        content = payload.finish()
    except FAILURES as error:
        if len(definitions) > 1:
            for definition in definitions:
                packed_all([definition], mode)
        raise CannotTravel(f"{name_of(definitions[0])} cannot travel: {blamed(definitions[0], error, mode)}") from None
    pickler, key = payload.pickler, hashlib.sha256(content).hexdigest()
    result = Packed(
        content, key, pickler.needs, pickler.source_paths, pickler.classes, payload.code, pickler.namespaces
    )
    if search:
        if len(_searches) >= _MAX_SEARCHES:
            _searches.clear()
        _searches[search] = payload.stamp(), result
    return result


def check_callable(function: object) -> None:
    if not callable(function):
        raise CannotTravel(f"{function!r} is not a function")


def program(imports: frozenset[str], *, uses_job: bool = False, packages: str = "{}") -> str:
    """The text of the program for functions that import these modules. Asking for `job` makes it slower to load.

    `packages` is the JSON of `Finder.for_devices`.
    """
    return _PROGRAM.format(
        file=SOURCES_FILE,
        imports=sorted(imports),
        packages=packages,
        parameters="item, calls, job" if uses_job else "item, calls",
    )


def sources() -> bytes:
    """Returns the source of this package's device modules, as JSON by their full names."""
    return json.dumps(dict(_device_sources())).encode()


def _device_sources() -> Iterator[tuple[str, str]]:
    """Full module names with their text, in a fixed order."""
    root = resources.files(PACKAGE)
    yield "cluster_client", "from ._current import CurrentJob, current_job"
    overlay = root.joinpath("_device").joinpath("_overlay.js").read_text("utf-8")
    yield "cluster_client._overlay", f"SCRIPT = {overlay!r}"
    for name in _DEVICE_MODULES:
        yield f"cluster_client.{name}", root.joinpath(f"{name}.py").read_text("utf-8")
    for package in _DEVICE_PACKAGES:
        for file in sorted(root.joinpath(package).iterdir(), key=lambda it: it.name):
            if file.name.endswith(".py"):
                yield f"cluster_client.{package}.{file.name[:-3]}".removesuffix(".__init__"), file.read_text("utf-8")


def name_of(function: object) -> str:
    """Returns a function's name for messages and job lists, such as `fit()` or `lambda`."""
    while isinstance(function, partial) and not hasattr(function, "__qualname__"):
        function = function.func
    name = getattr(function, "__qualname__", None) or type(function).__qualname__
    return "lambda" if name.endswith("<lambda>") else f"{name.rpartition('<locals>.')[2]}()"
