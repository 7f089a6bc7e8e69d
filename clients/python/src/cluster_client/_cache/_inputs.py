"""The inputs of a call besides its arguments, and the conditions under which a stored result can be reused."""

from __future__ import annotations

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

from .._calls._exact import ExactTasks, working_directory
from .._pickling import _modules
from .._pickling._program import Packed, sources
from .._pickling._statements import Statements, dependencies
from ._accesses import version_of
from ._fingerprint import Digest, Fingerprint, Hasher, fingerprint_of

#: The job options that affect where and when a call runs, but not what it returns.
_PLACEMENT_FIELDS = frozenset(
    ("session", "name", "purpose", "private", "priority", "speculation", "timeoutMs", "requires", "resultTypes")
)
_TRUST_FIELDS = frozenset(("group", "verifyOn", "redundancy", "quorum", "checkRate"))
_FACTS_OF_PROCESS = ("parent", "generation", "has_more_arguments", "arguments")
#: The modules whose settings affect code that does not import them.
_AMBIENT = {"os", "builtins", "sys", "time", "warnings"}

#: The hashes of a pool's initializer with its arguments, and of their code, or the error that prevents them.
Initializer = tuple[Digest, Fingerprint] | Exception | None


class Scope(NamedTuple):
    digest: str
    #: The hash of each separate input, by its description for the user.
    parts: Mapping[str, str]
    #: The code of the calls, and that of their initializer.
    codes: Sequence[Packed]
    local_packages: str
    #: Whether the program has configured a library that the code uses, in a way that does not reach devices.
    is_configured: bool
    reads_times: bool


def initializer_of(function: object, arguments: Sequence[Any]) -> Initializer:
    if function is None:
        return None
    try:
        [digest] = Hasher().of_calls([(function, arguments, {})])
        return digest, fingerprint_of(digest.definitions)
    except Exception as error:
        return error


def scope_of(call: Digest, code: Fingerprint, initializer: Initializer, tasks: ExactTasks, found: Statements) -> Scope:
    if isinstance(initializer, Exception):
        raise initializer.with_traceback(None)
    hashed = [(call, code), *([initializer] if initializer else [])]
    codes = [fingerprint.code._replace(needs=_modules.Needs()) for _, fingerprint in hashed]
    for packed, (digest, fingerprint) in zip(codes, hashed):
        packed.needs.update(fingerprint.code.needs)
        for module in sorted(digest.imports):
            packed.needs.note(module, "an argument")
    text = "".join(definition.text for it in codes for definition, _ in it.code)
    packages = _with_dependencies(frozenset(name for it in codes for name in it.needs.imports | it.needs.optional))
    sending, configuration = tasks.sending, found.affecting(codes)
    fields = {name: it for name, it in sending.options.fields.items() if name not in _PLACEMENT_FIELDS | _TRUST_FIELDS}
    parts = {
        "the version of cluster-client": _client_digest(),
        **{name: it for _, fingerprint in hashed for name, it in fingerprint.parts.items()},
        **_settings(tasks.state.payload, packages),
        "the configuration of a library": digest_of(configuration),
        "the command line": digest_of(re.search(r"\bargv\b|parse_\w*args", text) and sys.argv[1:]),
        "an option such as seed or files": digest_of([fields, {name: it.hash for name, it in sending.files().items()}]),
    }
    # Equal calls that different children of `multiprocessing` submit must not share results.
    process = sys.modules["multiprocessing"].current_process()._identity if "multiprocessing" in sys.modules else ()
    named = {name: it for name, it in parts.items() if not name.startswith("`")}
    whole = digest_of([named, [it.key for it in codes], initializer and initializer[0].hash, process])
    return Scope(whole, parts, codes, _installation(packages), bool(configuration), bool(re.search("[mc]time", text)))


def conditions_of(fields: Mapping[str, Any], server: str) -> list[str]:
    """Lists a run's trust conditions. It reuses only those results of devices that were obtained under all of them."""
    conditions = [f"{name} {fields[name]} of {server}" for name in ("group", "verifyOn") if fields.get(name)]
    redundancy, quorum = fields.get("redundancy", "none"), fields.get("quorum")
    if redundancy != "none":
        conditions.append(f"{redundancy} at the rate {fields.get('checkRate')} on {server}")
        conditions += [f"{count} equal results" for count in range(3, quorum + 1)] if type(quorum) is int else []
    return conditions


def environment() -> dict[str, bytes]:
    """Hashes each environment variable, since its value may be a secret, and the working directory as "."."""
    values = {**os.environ, ".": working_directory()}
    return {name: hashlib.blake2s(os.fsencode(value), digest_size=8).digest() for name, value in values.items()}


def digest_of(value: object) -> str:
    return hashlib.sha256(json.dumps(value, sort_keys=True, default=repr).encode()).hexdigest()[:32]


@functools.cache
def _client_digest() -> str:
    """Hashes the client's own code that runs calls on devices and encodes their results."""
    return hashlib.sha256(sources()).hexdigest()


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
        with contextlib.suppress(AttributeError, ImportError, TypeError, ValueError):
            origin = Path(importlib.util.find_spec(name).origin)  # type: ignore[arg-type, union-attr]
            releases = sorted(it.name for it in origin.parents[1].glob(f"{name}-*.dist-info"))
            found[name] = _modules.is_own(name) or releases or version_of("time", str(origin))
    return digest_of(found)


@functools.lru_cache(maxsize=16)
def _settings(payload: bytes, packages: Collection[str]) -> dict[str, str]:
    """Hashes the settings that can affect code with these packages."""
    settings = {name: it for name, it in pickle.loads(payload).items() if name in packages or name in _AMBIENT}
    facts = settings["builtins"]
    settings["builtins"] = {name: it for name, it in facts.items() if name not in _FACTS_OF_PROCESS}
    settings["os"] = sorted(settings["os"].items()), facts["arguments"][1:]
    # Libraries add filters and loggers of their own when they are imported.
    settings["warnings"] = [it for it in settings.get("warnings", ()) if it[0] == "error"]
    if "logging" in settings:
        settings["logging"] = [it for it in settings["logging"].items() if not it[0][0] or _modules.is_own(it[0][0])]
    names = {"os": "an environment variable", "builtins": "the version or locale of Python"}
    return {names.get(name, f"a setting of {name}"): digest_of(repr(it)) for name, it in settings.items()}
