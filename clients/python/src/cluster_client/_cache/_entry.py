"""Looks up the stored results of calls, and stores the results of those that are computed."""

from __future__ import annotations

import contextlib
import functools
import json
import logging
import pickle
import sys
from collections import defaultdict
from collections.abc import Hashable, Sequence
from dataclasses import dataclass
from typing import Any

from .._calls._exact import ExactTasks
from .._device._state import Monitor
from .._errors import ClusterError, OutOfTime
from .._files._snapshot import SharedFiles
from .._pickling._definitions import named
from .._pickling._modules import is_own
from .._results._reading import ExactReader
from .._support._forking import no_fork
from .._support._task import Outcome, Part
from .._transport._results import Line
from . import _keys
from ._accesses import version_of
from ._cache import ResultCache
from ._fingerprint import Digest
from ._inputs import Initializer, Scope, conditions_of, digest_of, environment, scope_of
from ._recorder import Output, Plan, Recorder
from ._store import NO_KEY, Label, Places

#: The condition that makes a result safe to unpickle. It is not in the result's bytes, where a device could forge it.
_LOCAL = "computed on this machine"
_COMPARED, _BATCH = "compared with this machine", "one list for all calls"
#: The names of the conditions that have the form `NAME=VALUE`.
_PACKAGES, _LOCAL_PACKAGES, _SHARED, _PATHS = "a package", "an installed package", "a shared file", "share or outputs"
_CLASSES = "classes"
#: Packages that open files in compiled code.
_COMPILED_READERS = {"cv2", "duckdb", "h5py", "netCDF4", "polars", "pyarrow", "rasterio", "soundfile", "tables"}
_MAX_SCOPES, _MAX_ROWS = 64, 8


class Lookup:
    """The cache as the calls of one pool, `submit` or `map` see it, with the settings of `tasks`."""

    def __init__(self, cache: ResultCache, tasks: ExactTasks, initializer: Initializer) -> None:
        self.cache, self.tasks, self._initializer, self._is_reachable = (
            cache,
            tasks,
            initializer,
            cache.policy.can_ask_server,
        )
        self.trust = conditions_of(tasks.sending.options.fields, cache.api.http.url)
        self._scopes: dict[Hashable, Scope] = {}
        self._rows: dict[int, Any] = {}

    @functools.cached_property
    def environment(self) -> bytes:
        return pickle.dumps(environment())

    def entry(self, name: str, calls: Sequence[Digest | Exception], version: Hashable, salt: bytes = b"") -> Entry:
        """Gives calls their keys, in the order of submission. For `version`, see `ResultCache.fingerprint`."""
        scopes: list[Scope | None] = []
        known: dict[Hashable, Scope | Exception] = {}
        problem = None
        for call in calls:
            if isinstance(call, Exception):
                scope: Scope | Exception = call
            else:
                identity = call.imports, *map(id, call.definitions)
                scope = known[identity] = known.get(identity) or self._scope(name, call, identity, version)
            scopes.append(None if isinstance(scope, Exception) else scope)
            problem = scope if isinstance(scope, Exception) else problem
        self.cache.count(len(calls), 0)
        if problem:
            self.cache.note_not_kept(name, str(problem))
        pairs = zip(scopes, calls)
        keys = [
            _keys.issue(it.digest, salt + call.hash) if it and isinstance(call, Digest) else NO_KEY
            for it, call in pairs
        ]
        return Entry(self, name, scopes, keys)

    def _scope(self, name: str, call: Digest, identity: Hashable, version: Hashable) -> Scope | Exception:
        try:
            with no_fork():
                code = self.cache.fingerprint(call.definitions, version)
                if known := self._scopes.get(key := (identity, code.code.key)):
                    return known
                scope = scope_of(call, code, self._initializer, self.tasks, self.cache.statements)
        except Exception as error:
            return error
        if len(self._scopes) >= _MAX_SCOPES:
            self._scopes.clear()
        self._scopes[key] = scope
        self.cache.begin(name, scope)
        return scope

    def condition(self, name: str, scope: Scope, shared: SharedFiles | None = None) -> str:
        """Returns the condition `name` as it holds now."""
        files, sending = self.tasks.files, self.tasks.sending
        value: object = scope.local_packages
        if name == _PACKAGES:
            value = [sending.finder.identity(sending.options.packages, it.needs) for it in scope.codes]
        elif name == _PATHS:
            value = files.sharing.is_used and [
                files.cwd,
                [it.real for it in (*files.sharing.roots, *files.sharing.outputs.roots)],
            ]
        elif name == _SHARED:
            shared = shared or files.state(()).snapshot
            value = shared.digest, scope.reads_times and shared.manifest.hash
        return f"{name}={digest_of(value)}"

    def accepts(self, name: str, scope: Scope, conditions: Sequence[str]) -> bool:
        """Whether this run may reuse a result with these conditions. If not, the cache learns the reason."""
        is_local, pool, reason = _LOCAL in conditions, self.tasks.pool, None
        if not (is_local or set(self.trust) <= set(conditions)):
            reason = f"the results of {name} were obtained without this run's group or redundancy"
        elif pool.is_compared and scope.is_configured and not (is_local or _COMPARED in conditions):
            reason = f"devices computed {name} without your configuration of a library"
        for condition in conditions:
            kind = condition.partition("=")[0]
            is_checked = kind in (_SHARED, _PATHS) or (
                kind == _LOCAL_PACKAGES and (is_local or self.cache.policy.must_match_this_machine)
            )
            try:
                if (is_checked or (kind == _PACKAGES and self._is_reachable())) and self.condition(
                    kind, scope
                ) != condition:
                    reason = f"{kind} has changed"
            except (ClusterError, OSError, OutOfTime):
                reason = f"{kind} could not be checked"
        if reason:
            self.cache.explain(reason)
        return not reason

    def read(self, name: str, scope: Scope, row: int, wanted: set[int]) -> dict[int, Any]:
        """Returns the reusable values at the positions `wanted` of a stored row, after replaying their effects."""
        if (decoded := self._rows.pop(row, None)) is None:
            if (stored := self.cache.store.message(row)) is None:
                self.cache.explain("a stored result was damaged")
                return {}
            label, message = stored
            if _LOCAL in label.conditions:
                with no_fork():
                    decoded = pickle.loads(message)
            else:
                decoded = self._decode(name, scope, label, message, wanted)
        values = decoded if isinstance(decoded, dict) else self._replay(scope, wanted, *decoded)
        if len(decoded if isinstance(decoded, dict) else decoded[2]) > len(wanted):  # Later tasks may want the rest.
            self._rows = dict([*self._rows.items(), (row, decoded)][-_MAX_ROWS:])
        return {position: values[position] for position in wanted if position in values}

    def _decode(self, name: str, scope: Scope, label: Label, message: bytes, wanted: set[int]) -> dict[int, Any]:
        reader = self.tasks.reader(name, scope.codes[0], [Part("")] * (1 + (calls := len(label.key_list()))))
        [text] = (it.partition("=")[2] for it in label.conditions if it.startswith(f"{_CLASSES}="))
        classes, references = json.loads(text)
        reader.code = reader.code._replace(
            classes=_Sent(classes, [it for code in scope.codes for it in code.classes]),
            policy=reader.code.policy._replace(
                references=_Sent(references, [it for code in scope.codes for it in code.references])
            ),
        )
        return reader.read_again(
            message,
            calls,
            wanted,
            is_batch=_BATCH in label.conditions,
            is_strict=self.cache.policy.must_match_this_machine,
        )

    def _replay(
        self, scope: Scope, wanted: set[int], versions: Any, unchecked: set[str], results: Any
    ) -> dict[int, Any]:
        variables, files = pickle.loads(self.environment), set()
        for (kind, name), version in versions:
            if kind == "variable":
                now, subject = variables.get(name), "the directory" if name == "." else f"the variable {name}"
            elif kind == "call":
                now, subject = _keys.is_issued(bytes.fromhex(name)), "an earlier call that sets a variable"
            else:
                now, subject = version_of(kind, name), name
                files.add(name)
            if now != version:
                raise ClusterError(f"{subject} has changed")
        readers = _COMPILED_READERS.intersection(name for it in scope.codes for name in it.needs.modules)
        self.cache.note_checked(files, unchecked | {f"what `{it}` read" for it in readers})
        with no_fork():
            _show([piece for position in sorted(wanted) for piece in results[position][1]])
        return {position: results[position][0] for position in wanted}


@dataclass(slots=True)
class Entry:
    """The place of some calls in the cache. It is the `Listener` of the task that computes them."""

    lookup: Lookup
    name: str
    #: The scope of each call, or None if its result cannot be kept.
    scopes: Sequence[Scope | None]
    keys: Sequence[bytes]
    #: Whether a device gets the calls as one, and returns the list of their values.
    is_batch: bool = False

    def select(self, positions: Sequence[int]) -> Entry:
        scopes, keys = [self.scopes[n] for n in positions], [self.keys[n] for n in positions]
        return Entry(self.lookup, self.name, scopes, keys, self.is_batch)

    @staticmethod
    def joined(entries: Sequence[Any]) -> Entry:
        scopes, keys = [it for each in entries for it in each.scopes], [it for each in entries for it in each.keys]
        return Entry(entries[0].lookup, entries[0].name, scopes, keys)

    def release(self) -> None:
        """Frees the keys of calls that were cancelled, for equal calls that follow."""
        _keys.release(self.keys)

    def stored(self, places: Places | None = None, *, is_whole: bool = False) -> dict[int, Any]:
        """Returns the reusable values by position, and replays their effects. With `is_whole`, it is all or none."""
        cache, found, needed = self.lookup.cache, dict[int, Any](), len(self.keys) * is_whole
        places = self._places() if places is None else places
        for row, positions in places.items() if sum(map(len, places.values())) >= needed else ():
            scope = self.scopes[next(iter(positions.values()))]
            assert scope
            try:
                values = self.lookup.read(self.name, scope, row, set(positions))
                found.update((positions[position], value) for position, value in values.items())
            except Exception as error:
                cache.explain(str(error) if type(error) is ClusterError else f"a result of {self.name} no longer loads")
        found = found if len(found) >= needed else {}
        cache.count(0, len(found))
        return found

    def _places(self) -> Places:
        places: Places = defaultdict(dict)
        verdicts: dict[Hashable, bool] = {}
        for position, (scope, key) in enumerate(zip(self.scopes, self.keys) if self.lookup.cache.index else ()):
            for row, position_in_row, conditions in self.lookup.cache.index.pop(key, ()) if scope else ():
                assert scope
                if (kind := (scope.digest, conditions)) not in verdicts:
                    verdicts[kind] = self.lookup.accepts(self.name, scope, conditions)
                if verdicts[kind]:
                    places[row][position_in_row] = position
                    break
        return places

    def _distinct_scopes(self) -> list[Scope]:
        return [*{id(it): it for it in self.scopes if it}.values()]

    def monitor(self) -> Monitor:
        lookup, plans = self.lookup, {}
        for scope in self._distinct_scopes():
            if reason := next((reason for it in scope.codes for reason in it.withheld.values()), None):
                lookup.cache.note_not_kept(self.name, f"{reason}, so a change to it would go unnoticed")
            elif prefix := lookup.cache.inbox():
                with contextlib.suppress(ClusterError, OSError, Warning):  # The shared files cannot be listed.
                    names = [_LOCAL_PACKAGES, *[_SHARED] * bool(lookup.tasks.pool.sharing.roots)]
                    met = [_LOCAL, *(lookup.condition(name, scope) for name in names)]
                    sources = [path for it in scope.codes for path in it.source_paths.values()]
                    plans[id(scope)] = Plan(
                        prefix, self.name, scope.digest, met, lookup.environment, sources, scope.reads_times
                    )
        return Recorder([plans.get(id(it)) for it in self.scopes], self.keys) if plans else Monitor()

    def labels(self, reader: ExactReader, failed: Sequence[int] = ()) -> list[Label]:
        """Returns the labels for a device's result: one for each scope, and none if the result must not be stored."""
        lookup, code, labels = self.lookup, reader.code, []
        pool, sending = lookup.tasks.pool, lookup.tasks.sending
        if code.unpickles or not sending.finder.is_offer_current():
            return []
        sent = json.dumps([[*map(_name_of, it)] for it in (code.classes, code.policy.references)])
        common = [*lookup.trust, *[_COMPARED] * pool.is_compared, *[_BATCH] * self.is_batch, f"{_CLASSES}={sent}"]
        for scope in self._distinct_scopes():
            has_packages = bool(sending.options.packages) or any(
                it.needs.modules or it.needs.optional for it in scope.codes
            )
            names = [_LOCAL_PACKAGES, _PATHS, *[_PACKAGES] * has_packages, *[_SHARED] * bool(pool.sharing.roots)]
            keys = (key if self.scopes[n] is scope and n not in failed else NO_KEY for n, key in enumerate(self.keys))
            with contextlib.suppress(ClusterError, OSError, OutOfTime):
                met = [lookup.condition(name, scope, reader.files.snapshot) for name in names]
                labels.append(Label(scope.digest, common + met, b"".join(keys)))
        return labels

    def on_device_result(self, reader: ExactReader, line: Line, outcomes: Sequence[Outcome]) -> None:
        failed = [position for position, (_, error) in enumerate(outcomes) if error is not None]
        for label in self.labels(reader, failed) if len(failed) < len(outcomes) else ():
            self.lookup.cache.store.keep(label, line["value"], line.get("digest"))


class _Sent(list[Any]):
    """The definitions to which a stored result refers by number. They are found by name, since chunks differ."""

    def __init__(self, names: Sequence[str], current: Sequence[object]) -> None:
        def find(name: str) -> object:
            module, _, path = name.partition(":")
            matches = [*{id(it): it for it in current if _name_of(it) == name}.values()]
            if not (matches or is_own(module)):
                return named(module, path.split("."))
            return matches[0] if len(matches) == 1 else None

        super().__init__(current if names == [*map(_name_of, current)] else map(find, names))

    def __getitem__(self, number: Any) -> Any:
        if (found := super().__getitem__(number)) is None:
            raise ClusterError("it has a class or function that cannot be identified")
        return found


def _name_of(value: Any) -> str:
    return f"{getattr(value, '__module__', '')}:{getattr(value, '__qualname__', '')}"


def _show(output: Output) -> None:
    """Replays a local call's output. Each stream gets whole texts, which other processes then do not interrupt."""
    texts = defaultdict[str, list[str]](list)
    for target, content in output:
        if isinstance(target, str):
            texts[target].append(content)
        elif (logger := logging.getLogger(target["name"])).hasHandlers() or not content:
            logger.handle(logging.makeLogRecord(target))
        else:  # Only the pool's processes have handlers.
            _show(content)
    for name, pieces in texts.items():
        print(end="".join(pieces), file=getattr(sys, name), flush=True)
