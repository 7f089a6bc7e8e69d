"""The program that devices run for calls, and the definitions that travel beside it.

The program is the same for all functions that import the same modules, so devices keep it loaded. It is short, because
server and device copy and hash it for every job: this package's modules are in a file of the job. Definitions travel as
source, which any version of Python can run, with their current state pickled.
"""

from __future__ import annotations

import contextlib
import hashlib
import json
import sys
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from functools import partial
from importlib import resources
from types import FunctionType
from typing import Any, NamedTuple

from ..._errors import CannotTravel
from ..._support._variable import Variable
from . import _names, _shared
from ._blame import blamed
from ._definitions import FAILURES, is_exported, is_own_function
from ._libraries import Mode
from ._modules import DEVICE_PARTS, PACKAGE, Needs
from ._payload import Payload
from ._pickler import InterningPickler, Pickler, attempt
from ._source import Definition, of_function
from ._stamp import Stamp
from ._withheld import NO_REASONS, Reasons, Withheld

#: The name of `sources()` among the files of a job.
SOURCES_FILE = ".cluster-client.json"

_PROGRAM = '''\
"""Runs calls of Python functions for cluster_client. The functions are in the job's arguments and files."""
# early imports: {early}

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
        name = module.__name__
        shipped = getattr(sys.modules.get("_cluster.bytecode"), "client_code", None)
        code = shipped(SOURCES[name], name) if shipped else compile(SOURCES[name], "<" + name + ">", "exec")
        exec(code, vars(module))


if "cluster_client" not in sys.modules:
    SOURCES = json.loads(FILE.read_bytes())
    sys.meta_path.insert(0, Importer())

from cluster_client._device import _environment, _runner

FILE.unlink(missing_ok=True)  # Functions that list the directory expect the caller's files.

# Imports at the top level do not count towards the time limit. A call reports those that fail.
_environment.import_with({{}}, {imports!r})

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
    #: The reason for each variable that was not sent, by the text of its `global` notice.
    withheld: Mapping[str, str] = {}
    #: The functions and classes that are sent to devices. A result can contain one of them by its index in this list.
    references: Sequence[object] = ()
    #: For an initializer, the function with its arguments.
    callable: object = None
    #: The variables whose values are sent, and the hashes of those that a pool's processes must have too.
    variables: Collection[Variable] = ()
    hashes: Mapping[Variable, int | str | None] = {}


# Cached results that needed a search for computed names, which pickles all of a script's code.
_searches: dict[object, tuple[Stamp, Packed]] = {}
_MAX_SEARCHES = 4
#: Caches serialized code, each entry with a `Stamp`: a snapshot that tells whether the code or its globals
#: have changed. The key contains the ids of the functions and classes, and the entry keeps them alive so
#: that the ids stay unique.
_unchanged: dict[object, tuple[Stamp, Packed, Sequence[object]]] = {}
_MAX_UNCHANGED = 16
#: Only pickling shows which class the code needs. The next function is usually the same as the last.
_latest_pickler: type[Pickler] = Pickler


def packed(function: object, mode: Mode = Mode.EXECUTOR) -> Packed:
    """Packs a callable with all that it uses. Raises `CannotTravel`, with the reason, if something cannot be sent."""
    check_callable(function)
    return packed_all([function], mode)


def packed_initializer(
    initializer: Callable[..., object], arguments: Iterable[Any], unsent: Reasons = NO_REASONS
) -> Packed:
    """Packs an initializer with its arguments, which may hold locks."""
    with _shared.accepting_locks():
        call = partial(initializer, *arguments)
        return packed_all([call], unsent=unsent)._replace(callable=call)


def packed_all(
    definitions: Sequence[object],
    mode: Mode = Mode.EXECUTOR,
    absent: Mapping[str, str] = {},
    unsent: Reasons = NO_REASONS,
) -> Packed:
    """Packs several functions and classes, which then share their modules.

    `absent` has the reason for each module that devices cannot have. The `unsent` variables are withheld.
    """
    try:
        if mode is Mode.CLUSTER:
            return _packed(definitions, mode, None)
        if not (absent or unsent):
            with contextlib.suppress(*FAILURES):  # Trying each variable by itself takes twice as long.
                return _packed(definitions, mode, None)
        result = _packed(definitions, mode, withheld := Withheld(absent, attempt, unsent))
    except FAILURES as error:
        if len(definitions) > 1:
            for definition in definitions:
                packed_all([definition], mode)
        raise CannotTravel(f"{name_of(definitions[0])} cannot travel: {blamed(definitions[0], error, mode)}") from None
    reasons = {}
    for (owner, name), (value, cause) in withheld.variables.items():
        if isinstance(cause, str):  # The name of an absent module.
            reasons[f"{owner} {name}"] = absent[cause]
        else:
            reasons[f"{owner} {name}"] = blamed(value, cause, mode, f"`{name}`")
    for function in definitions:
        if isinstance(function, partial):
            function = function.func
        _check_certain_uses(function, reasons, absent)
    return result._replace(withheld=reasons | {" ".join(variable): it for variable, it in unsent.items()})


def _check_certain_uses(function: object, reasons: Mapping[str, str], absent: Mapping[str, str]) -> None:
    """Refuses a submitted function at once if it needs a withheld variable or an absent module outside any branch."""
    if not isinstance(function, FunctionType) or not is_own_function(function):
        return
    node, namespace = of_function(function).node, function.__globals__
    for name in sorted(_names.always_loaded(node) & _names.globals_of(function.__code__)):
        if reason := reasons.get(f"{namespace.get('__name__', '__main__')} {name}"):
            if reason in absent.values():
                raise CannotTravel(reason)
            raise CannotTravel(f"{name_of(function)} cannot travel: {reason}")
    for it in _names.imports_of(node, namespace.get("__package__") or ""):
        if not (it.is_optional or it.is_conditional) and (reason := absent.get(it.module.partition(".")[0])):
            raise CannotTravel(reason)


def _packed(definitions: Sequence[object], mode: Mode, withheld: Withheld | None) -> Packed:
    global _latest_pickler
    identity = None
    if withheld is None:
        # The cache key includes the module count, because a new import can add a submodule that the code needs.
        identity = mode, len(sys.modules), *map(id, definitions)
    if (earlier := _unchanged.get(identity)) and earlier[0].is_current():
        return earlier[1]
    payload = Payload(definitions, mode, _latest_pickler(mode, None, withheld))
    compares_identity = any(_names.compares_identity(it.node) for it, _ in payload.code)
    kind = InterningPickler if compares_identity else Pickler
    if type(payload.pickler) is not kind:
        payload, _latest_pickler = Payload(definitions, mode, kind(mode, None, withheld)), kind
    search = payload.search_key()
    if (known := _searches.get(search)) and known[0].is_current():
        return known[1]
    content = payload.finish()
    pickler, key = payload.pickler, hashlib.sha256(content).hexdigest()
    result = Packed(
        content, key, pickler.needs, pickler.source_paths, pickler.classes, payload.code, pickler.namespaces
    )._replace(references=payload.references, variables=pickler.sent)
    if search:
        if len(_searches) >= _MAX_SEARCHES:
            _searches.clear()
        _searches[search] = payload.stamp(), result
    is_code = all(isinstance(value, FunctionType | type) or is_exported(value) for value in definitions)
    if identity and is_code and (stamp := payload.complete_stamp()):
        if len(_unchanged) >= _MAX_UNCHANGED:
            _unchanged.clear()
        _unchanged[identity] = stamp, result, tuple(definitions)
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
        early=", ".join(sorted(imports)),
        packages=packages,
        parameters="item, calls, job" if uses_job else "item, calls",
    )


def sources() -> bytes:
    """Returns the source of this package's device modules, as JSON by their full names."""
    return json.dumps(dict(_device_sources())).encode()


def _device_sources() -> Iterator[tuple[str, str]]:
    """Full module names with their text, in a fixed order."""
    root = resources.files(PACKAGE)
    yield "cluster_client", "from ._common._current import CurrentJob, current_job"
    overlay = root.joinpath("_device").joinpath("_overlay.js").read_text("utf-8")
    yield "cluster_client._overlay", f"SCRIPT = {overlay!r}"
    for package in DEVICE_PARTS:
        if not root.joinpath(package).is_dir():
            yield f"cluster_client.{package}", root.joinpath(f"{package}.py").read_text("utf-8")
            continue
        for file in sorted(root.joinpath(package).iterdir(), key=lambda it: it.name):
            if file.name.endswith(".py"):
                yield f"cluster_client.{package}.{file.name[:-3]}".removesuffix(".__init__"), file.read_text("utf-8")


def name_of(function: object) -> str:
    """Returns a function's name for messages and job lists, such as `fit()` or `lambda`."""
    while isinstance(function, partial) and not hasattr(function, "__qualname__"):
        function = function.func
    name = getattr(function, "__qualname__", None) or type(function).__qualname__
    if name.endswith("<lambda>"):
        return "lambda"
    return f"{name.rpartition('<locals>.')[2]}()"
