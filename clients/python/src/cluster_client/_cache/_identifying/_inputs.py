"""The inputs of a call besides its arguments, and the conditions under which a stored result can be reused."""

from __future__ import annotations

import codecs
import contextlib
import functools
import hashlib
import importlib.util
import json
import os
import pickle
import re
import sys
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from ..._calls._batch_options import BatchOptions
from ..._calls._exact import ExactRequests, working_directory
from ..._pickling import _modules
from ..._pickling._program import Packed, sources
from ..._pickling._statements import Statements, dependencies
from .._observing._globals import NO_GLOBALS, MainGlobals
from .._observing._record import RECORD_FORMAT
from ._fingerprint import Digest, Fingerprint, Hasher, fingerprint_of

#: The job options that affect where and when a call runs, but not what it returns.
_PLACEMENT_FIELDS = frozenset(
    ("session", "name", "purpose", "private", "priority", "speculation", "timeoutMs", "requires", "resultTypes")
)
_TRUST_FIELDS = frozenset(("group", "verifyOn", "redundancy", "quorum", "checkRate"))
_FACTS_OF_PROCESS = ("parent", "generation", "has_more_arguments", "arguments")
#: These differ between the machines of a batch system, and count only for code that has such a word.
_FACTS_OF_MACHINE = {"cores": "cpu_count", "has_default_locale": "setlocale"}
#: The modules whose settings affect code that does not import them.
_AMBIENT = {"os", "builtins", "sys", "time", "warnings"}

#: The keys of `Scope.parts`, which are stored and must keep their spelling. The last four are followed by a name.
_CLIENT = "client"
_CONFIGURATION = "configuration"
_ARGUMENTS = "arguments"
_OPTIONS = "options"
_CODE = "code"
_SETTING = "setting"
_VARIABLE = "variable"
_INITIALIZER = "initializer"
_PART_DESCRIPTIONS = {
    _CLIENT: "the version of cluster-client",
    _CONFIGURATION: "the configuration of a library",
    _ARGUMENTS: "the command line",
    _OPTIONS: "an option such as seed or files",
}
_SETTING_DESCRIPTIONS = {
    "builtins": "the version or locale of Python",
    "cores": "the number of CPU cores",
    "time": "the time zone",
}

#: The hashes of a pool's initializer with its arguments, and of their code, or the error that prevents them.
Initializer = tuple[Digest, Fingerprint] | Exception | None


class Scope(NamedTuple):
    digest: str
    #: The hash of each separate input, which tells a later run what has changed. See `describe_part`.
    parts: Mapping[str, str]
    #: The code of the calls, and that of their initializer.
    codes: Sequence[Packed]
    local_packages: str
    #: Whether the code names `copy.deepcopy`, which observation slows by over a half.
    copies_deeply: bool
    #: Whether the program has configured a library that the code uses, in a way that does not reach devices.
    is_configured: bool
    reads_times: bool
    #: The source files of which the scope covers the used parts, and its classes and functions by module and name.
    sources: Collection[str]
    definitions: Collection[tuple[str, str]]
    #: See `Fingerprint.variables`. A program's own pool also needs their checksums.
    variables: Sequence[tuple[Mapping[str, Any], Collection[str]]]
    main_globals: MainGlobals = NO_GLOBALS


def initializer_of(function: object, arguments: Sequence[Any]) -> Initializer:
    if function is None:
        return None
    try:
        [digest] = Hasher().of_calls([(function, arguments, {})])
        return digest, fingerprint_of(digest.definitions)
    except Exception as error:
        return error


def scope_of(
    call: Digest, code: Fingerprint, initializer: Initializer, requests: ExactRequests, found: Statements
) -> Scope:
    if isinstance(initializer, Exception):
        raise initializer.with_traceback(None)
    hashed = [(call, code)]
    if initializer:
        hashed.append(initializer)
    fingerprints = [fingerprint for _, fingerprint in hashed]
    codes = [_with_needs_of_arguments(fingerprint.code, digest) for digest, fingerprint in hashed]
    text = "".join(definition.text for it in codes for definition, _ in it.code)
    packages = _with_dependencies(frozenset(name for it in codes for name in it.needs.imports | it.needs.optional))
    configuration = found.affecting(codes)
    reads_arguments = re.search(r"\bargv\b|parse_\w*args", text)
    unused_facts = tuple(name for name, word in _FACTS_OF_MACHINE.items() if word not in text)
    settings = {
        **_settings(requests.state.payload, packages, unused_facts),
        _CONFIGURATION: digest_of(configuration),
        _ARGUMENTS: digest_of(reads_arguments and sys.argv[1:]),
        _OPTIONS: _options_digest(requests.batch_options),
    }
    if initializer:
        settings |= {f"{_INITIALIZER}:{name}": digest_of(it) for name, it in initializer[0].arguments.items()}
    code_parts = {f"{_CODE}:{name}": it for fingerprint in fingerprints for name, it in fingerprint.parts.items()}
    keys = [it.key for it in codes]
    whole = [_client_digest(), settings, keys, initializer and initializer[0].hash, _process_identity()]
    return Scope(
        digest=digest_of(whole),
        parts={_CLIENT: _client_digest(), **code_parts, **settings},
        codes=codes,
        local_packages=_installation(packages),
        copies_deeply="deepcopy" in text,
        is_configured=bool(configuration),
        reads_times=bool(re.search("[mc]time", text)),
        sources=_files_of(codes),
        definitions={_name_of(it) for packed in codes for it in (*packed.classes, *packed.references)},
        variables=[it for fingerprint in fingerprints for it in fingerprint.variables],
    )


def describe_part(name: str) -> str:
    """Returns the words with which messages refer to a key of `Scope.parts`."""
    kind, _, subject = name.partition(":")
    if kind == _CODE:
        return f"`{subject.removeprefix('__main__.')}`"
    if kind == _VARIABLE:
        return f"the variable {subject}"
    if kind == _INITIALIZER:
        return f"argument {subject} of the initializer"
    if kind == _SETTING:
        return _SETTING_DESCRIPTIONS.get(subject, f"a setting of {subject}")
    return _PART_DESCRIPTIONS[kind]


def _with_needs_of_arguments(code: Packed, arguments: Digest) -> Packed:
    needs = _modules.Needs()
    needs.update(code.needs)
    for module in sorted(arguments.imports):
        needs.note(module, "an argument")
    return code._replace(needs=needs)


def _options_digest(batch_options: BatchOptions) -> str:
    ignored = _PLACEMENT_FIELDS | _TRUST_FIELDS
    fields = {name: it for name, it in batch_options.options.fields.items() if name not in ignored}
    files = {name: it.hash for name, it in batch_options.files().items()}
    return digest_of([fields, files])


def _process_identity() -> object:
    """Equal calls that different children of `multiprocessing` submit must not share results."""
    if "multiprocessing" not in sys.modules:
        return ()
    return sys.modules["multiprocessing"].current_process()._identity


def _files_of(codes: Sequence[Packed]) -> set[str]:
    files = (namespace.get("__file__") for it in codes for namespace, _ in it.namespaces)
    return {os.path.abspath(it) for it in files if isinstance(it, str)}  # noqa: PTH100


def _name_of(definition: object) -> tuple[str, str]:
    return str(getattr(definition, "__module__", "")), str(getattr(definition, "__qualname__", ""))


def environment() -> dict[str, bytes]:
    """Hashes each environment variable, since its value may be a secret, and the working directory as "."."""
    values = {**os.environ, ".": working_directory()}
    return {name: hashlib.blake2s(os.fsencode(value), digest_size=8).digest() for name, value in values.items()}


def digest_of(value: object) -> str:
    return hashlib.sha256(json.dumps(value, sort_keys=True, default=repr).encode()).hexdigest()[:32]


@functools.cache
def _client_digest() -> str:
    """Hashes the client's own code that runs calls on devices and encodes their results, and the format of records."""
    return digest_of([hashlib.sha256(sources()).hexdigest(), RECORD_FORMAT])


@functools.lru_cache(maxsize=64)
def _with_dependencies(modules: frozenset[str]) -> frozenset[str]:
    packages = list({module.partition(".")[0] for module in modules})
    for package in (it for it in packages if it not in sys.stdlib_module_names):
        packages += dependencies(re.sub("^sk(learn|image)$", r"scikit-\1", package)).difference(packages)
    return frozenset(packages)


@functools.lru_cache(maxsize=64)
def _installation(packages: frozenset[str]) -> str:
    """Identifies packages by their files, which also covers those without a version, such as a compiled module."""
    found = {}
    for name in packages - sys.stdlib_module_names - {_modules.PACKAGE}:
        with contextlib.suppress(AttributeError, ImportError, OSError, TypeError, ValueError):
            origin = Path(importlib.util.find_spec(name).origin)  # type: ignore[arg-type, union-attr]
            found[name] = _modules.is_own(name) or _releases(name, origin) or _size_and_time(origin)
    return digest_of(found)


def _releases(package: str, origin: Path) -> list[str]:
    """Names the distributions that have installed a package. Unlike its times, they are equal in a new container."""
    root = origin.parents[1] if origin.stem == "__init__" else origin.parent
    releases = [*root.glob(f"{package}-*.dist-info")]
    if not releases:  # The distribution has another name, as that of `sklearn` has.
        entry = os.fsencode(f"\n{origin.relative_to(root).as_posix()},")
        releases = [it.parent for it in root.glob("*.dist-info/RECORD") if entry in b"\n" + it.read_bytes()]
    return sorted(it.name for it in releases)


def _size_and_time(path: Path) -> tuple[int, int] | None:
    try:
        status = path.stat()
    except OSError:
        return None
    return status.st_size, status.st_mtime_ns


@functools.lru_cache(maxsize=16)
def _settings(payload: bytes, packages: Collection[str], unused_facts: Collection[str]) -> dict[str, str]:
    """Hashes the settings that can affect code with these packages."""
    settings = {name: it for name, it in pickle.loads(payload).items() if name in packages or name in _AMBIENT}
    facts = settings["builtins"]
    facts["encoding"] = codecs.lookup(facts["encoding"]).name  # Its spelling depends on `LANG`.
    variables = settings.pop("os")
    if "sys.argv" in variables:
        variables["sys.argv"] = facts["arguments"][1:]
    facts = {name: it for name, it in facts.items() if name not in (*_FACTS_OF_PROCESS, *unused_facts)}
    settings |= {"cores": facts.pop("cores", None), "builtins": facts}
    # Libraries add filters and loggers of their own when they are imported.
    settings["warnings"] = [it for it in settings.get("warnings", ()) if it[0] == "error"]
    if "logging" in settings:
        settings["logging"] = [it for it in settings["logging"].items() if not it[0][0] or _modules.is_own(it[0][0])]
    parts = {f"{_SETTING}:{name}": digest_of(repr(it)) for name, it in settings.items()}
    return parts | {f"{_VARIABLE}:{name}": digest_of(it) for name, it in variables.items()}
