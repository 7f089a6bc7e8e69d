"""The inputs of a call besides its arguments, and the conditions under which a stored result can be reused."""

from __future__ import annotations

import codecs
import functools
import hashlib
import json
import pickle
import re
import sys
from collections.abc import Collection, Mapping, Sequence
from typing import Any, NamedTuple

from ..._packing._calls._batch_options import BatchOptions
from ..._packing._calls._exact import ExactRequests
from ..._packing._pickling import _modules
from ..._packing._pickling._program import Packed, sources
from ..._packing._pickling._statements import Statements, dependencies
from .._observing._record import RECORD_FORMAT
from ._fingerprint import Digest, Fingerprint, NamingHasher, fingerprint_of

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

#: The keys of `Scope.parts`, which are stored and must keep their spelling. The last three are followed by a name.
_CLIENT = "client"
_CONFIGURATION = "configuration"
_ARGUMENTS = "arguments"
_OPTIONS = "options"
_INITIALIZER = "initializer"
_CODE = "code"
_SETTING = "setting"
_VARIABLE = "variable"
_PART_DESCRIPTIONS = {
    _CLIENT: "the version of cluster-client",
    _CONFIGURATION: "the configuration of a library",
    _ARGUMENTS: "the command line",
    _OPTIONS: "an option such as seed or files",
    _INITIALIZER: "an argument of the initializer",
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
    #: Whether the code names `copy.deepcopy`, which observation slows by over a half.
    copies_deeply: bool
    #: Whether the program has configured a library that the code uses, in a way that does not reach devices.
    is_configured: bool
    reads_times: bool
    #: The strings among the arguments of the initializer.
    names: frozenset[str]
    #: The run's manifest when the calls were submitted. It is a condition of their results, and no part of `digest`.
    manifest: str = ""


def initializer_of(function: object, arguments: Sequence[Any]) -> Initializer:
    if function is None:
        return None
    try:
        [digest] = NamingHasher().of_calls([(function, arguments, {})])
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
        settings[_INITIALIZER] = digest_of(initializer[0].hash)
    code_parts = {f"{_CODE}:{name}": it for fingerprint in fingerprints for name, it in fingerprint.parts.items()}
    keys = [it.key for it in codes]
    whole = [_client_digest(), settings, keys, _process_identity()]
    return Scope(
        digest=digest_of(whole),
        parts={_CLIENT: _client_digest(), **code_parts, **settings},
        codes=codes,
        copies_deeply="deepcopy" in text,
        is_configured=bool(configuration),
        reads_times=bool(re.search("[mc]time", text)),
        names=initializer[0].names if initializer else frozenset(),
    )


def describe_part(name: str) -> str:
    """Returns the words with which messages refer to a key of `Scope.parts`."""
    kind, _, subject = name.partition(":")
    if kind == _CODE:
        return f"`{subject.removeprefix('__main__.')}`"
    if kind == _VARIABLE:
        return f"the variable {subject}"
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
