"""Looks up the stored results of calls, and stores the results of those that are computed."""

from __future__ import annotations

import contextlib
import itertools
import json
import os
from collections import defaultdict
from collections.abc import Hashable, Mapping, Sequence
from concurrent.futures import Future
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from .._common._state import Monitor
from .._errors import ClusterError, OutOfTime
from .._packing._calls._exact import ExactRequests
from .._packing._files._snapshot import SharedFiles
from .._packing._results._reading import ExactReader
from .._support._forking import no_fork
from .._support._task import Outcome, Part
from .._transport._results import Line
from ._cache import ResultCache, note_slow_copies
from ._identifying import _keys
from ._identifying._fingerprint import Digest
from ._identifying._inputs import Initializer, Scope, digest_of, scope_of
from ._observing import _captured_output
from ._observing._generators import Continuation, States
from ._observing._record import HASH_OPTION, HASH_SEED, Instructions, Record
from ._observing._recorder import PlannedCall, Recorder
from ._observing._wrappers import paused
from ._storing import _conditions
from ._storing._conditions import BATCH, CLASSES, COMPARED, LOCAL, MANIFEST, PACKAGES, PATHS, SHARED_FILES
from ._storing._references import names_of, with_stored_references
from ._storing._store import NO_KEY, Label, Places
from ._validation import check_record

_MAX_SCOPES = 64
#: The number of decoded rows that are kept for later tasks.
_MAX_ROWS = 8
_continuation_numbers = itertools.count()


class OwnProcesses(NamedTuple):
    """Describes a program's own pool, whose processes do not get their state from the client."""

    #: The result of `seeded_origins` when the pool was opened.
    seeded_origins: Mapping[str, bytes]


class Reused(NamedTuple):
    """The stored result of one call."""

    value: Any
    #: The default generators that it has used, as it has left them.
    generators: States


class Lookup:
    """The cache as the calls of one pool, `submit` or `map` see it, with the settings of `requests`."""

    def __init__(
        self,
        cache: ResultCache,
        requests: ExactRequests,
        initializer: Initializer,
        processes: OwnProcesses | None = None,
    ) -> None:
        self.cache = cache
        self.requests = requests
        self.trust = _conditions.trust_conditions(requests.batch_options.options.fields, cache.api.http.url)
        #: Where the default generators must continue for the next call that is computed.
        self.continuation: Continuation | None = None
        self._initializer = initializer
        self._inherited: dict[str, object] = {HASH_OPTION: os.environ.get(HASH_OPTION), HASH_SEED: hash(HASH_SEED)}
        if processes:
            self._inherited.update(processes.seeded_origins)
        self._scopes: dict[Hashable, Scope] = {}
        self._rows: dict[int, Record | dict[int, Any]] = {}

    def entry(self, name: str, calls: Sequence[Digest | Exception], version: Hashable, salt: bytes = b"") -> Entry:
        """Gives calls their keys, in the order of submission. For `version`, see `ResultCache.fingerprint`."""
        manifest = self.cache.submit(name, self.requests.pool.sharing)
        entry = Entry(self, name)
        known: dict[Hashable, Scope | Exception] = {}
        problem = None
        for call in calls:
            if isinstance(call, Exception):
                problem = call
                entry.append(None, NO_KEY)
                continue
            identity = call.imports, *map(id, call.definitions)
            if identity not in known:
                known[identity] = self._scope(name, call, identity, version, manifest)
            scope = known[identity]
            if isinstance(scope, Exception):
                problem = scope
                entry.append(None, NO_KEY)
            else:
                entry.append(scope, _keys.issue(scope.digest, salt + call.hash), names=call.names)
        self.cache.count(len(calls), 0)
        if problem:
            self.cache.note_not_kept(name, str(problem))
        return entry

    def _scope(
        self, name: str, call: Digest, identity: Hashable, version: Hashable, manifest: str
    ) -> Scope | Exception:
        try:
            with no_fork():
                code = self.cache.fingerprint(call.definitions, version)
                key = identity, code.code.key
                scope = self._scopes.get(key)
                scope = scope or scope_of(call, code, self._initializer, self.requests, self.cache.statements)
        except Exception as error:
            return error
        if scope.manifest != manifest:
            if len(self._scopes) >= _MAX_SCOPES:
                self._scopes.clear()
            scope = self._scopes[key] = scope._replace(manifest=manifest)
            self.cache.begin(name, scope)
        return scope

    def condition(self, name: str, scope: Scope, shared: SharedFiles | None = None) -> str:
        """Returns the condition `name` as it holds now."""
        files = self.requests.files
        batch_options = self.requests.batch_options
        value: object
        if name == PACKAGES:
            value = [batch_options.finder.identity(batch_options.options.packages, it.needs) for it in scope.codes]
        elif name == PATHS:
            value = files.sharing.is_used and [files.cwd, self._shared_and_output_paths()]
        else:
            value = (shared or files.state(()).snapshot).digest
        return f"{name}={digest_of(value)}"

    def _shared_and_output_paths(self) -> list[str]:
        sharing = self.requests.files.sharing
        return [str(it.real) for it in (*sharing.roots, *sharing.outputs.roots)]

    def rejection(self, name: str, scope: Scope, conditions: Sequence[str]) -> str | None:
        """Returns the reason why this run must not reuse a result with these conditions, if there is one."""
        reason = self.cache.rejection(_manifest_in(conditions), scope)
        if reason is None and LOCAL not in conditions:
            return self._changed_condition(scope, conditions) or self._distrust(name, scope, conditions)
        return reason

    def _distrust(self, name: str, scope: Scope, conditions: Sequence[str]) -> str | None:
        """Returns the reason why this run would not accept a device's result that was obtained in this way."""
        if not set(self.trust) <= set(conditions):
            return f"the results of {name} were obtained without this run's group or redundancy"
        if self.requests.pool.is_compared and scope.is_configured and COMPARED not in conditions:
            return f"devices computed {name} without your configuration of a library"
        return None

    def _changed_condition(self, scope: Scope, conditions: Sequence[str]) -> str | None:
        for condition in reversed(conditions):
            name = _conditions.name_of(condition)
            try:
                if self._is_checked(name, conditions) and self.condition(name, scope) != condition:
                    return f"{_conditions.DESCRIPTIONS[name]} has changed"
            except (ClusterError, OSError, OutOfTime):
                return f"{_conditions.DESCRIPTIONS[name]} could not be checked"
        return None

    def _is_checked(self, name: str, conditions: Sequence[str]) -> bool:
        if name == PACKAGES:
            return self.cache.policy.can_ask_server()
        if name == SHARED_FILES:
            # The manifest covers these, but for the outputs of other devices, and for a change that a kill has hidden.
            manifest = _manifest_in(conditions)
            if self.cache.run.differences(manifest):  # The user has chosen to ignore them.
                return False
            sharing = self.requests.files.sharing
            pairs = ((it.real, output.real) for it in sharing.roots for output in sharing.outputs.roots)
            shares_outputs = any(one.is_relative_to(other) or other.is_relative_to(one) for one, other in pairs)
            return shares_outputs or self.cache.run.comparison(manifest).has_rewritten_files
        return name == PATHS

    def read(self, name: str, scope: Scope, row: int, wanted: set[int]) -> dict[int, Reused]:
        """Returns the reusable results at the positions `wanted` of a stored row, after replaying their effects."""
        decoded = self._rows.pop(row, None)
        if decoded is None:
            decoded = self._decode(name, scope, row, wanted)
        if isinstance(decoded, Record):
            count = len(decoded.results)
            reused = self._replay(decoded, wanted)
        else:
            count = len(decoded)
            reused = {position: Reused(decoded[position], {}) for position in wanted if position in decoded}
        if count > len(wanted):  # Later tasks may want the rest.
            self._rows[row] = decoded
            self._rows = dict([*self._rows.items()][-_MAX_ROWS:])
        return reused

    def _decode(self, name: str, scope: Scope, row: int, wanted: set[int]) -> Record | dict[int, Any]:
        """Returns a local process's record, or a device's values after replaying their effects."""
        stored = self.cache.store.message(row)
        if stored is None:
            self.cache.explain("a stored result was damaged")
            return {}
        label, message = stored
        if LOCAL in label.conditions:
            with no_fork():
                record = Record.unpickled(message)
            comparison = self.cache.run.comparison(_manifest_in(label.conditions))
            if comparison.has_rewritten_files and record.ended > comparison.manifest.verified_at:
                raise ClusterError("a file was written again, and may have been different when the run was killed")
            return record
        calls = len(label.key_list())
        reader = self.requests.reader(name, scope.codes[0], [Part("")] * (1 + calls))
        names = json.loads(_conditions.value_in(label.conditions, CLASSES))
        reader.code = with_stored_references(reader.code, names, scope.codes)
        is_strict = self.cache.policy.must_match_this_machine
        return reader.read_again(message, calls, wanted, is_batch=BATCH in label.conditions, is_strict=is_strict)

    def _replay(self, record: Record, wanted: set[int]) -> dict[int, Reused]:
        with paused:
            check_record(record, self._inherited)
        with no_fork():
            _captured_output.replay([piece for position in sorted(wanted) for piece in record.results[position][1]])
        return {position: Reused(record.results[position][0], record.generators) for position in wanted}

    def advance_generators(self, states: States) -> None:
        earlier = self.continuation.states if self.continuation else {}
        self.continuation = Continuation(next(_continuation_numbers), {**earlier, **states})

    def instructions(self, name: str, scope: Scope) -> Instructions | None:
        """Tells local processes how to record the calls of a scope. Returns None if they cannot be kept."""
        for reason in (reason for code in scope.codes for reason in code.withheld.values()):
            self.cache.note_not_kept(name, f"{reason}, so a change to it would go unnoticed")
            return None
        prefix = self.cache.store.inbox
        if not prefix:
            return None
        if scope.copies_deeply:
            note_slow_copies()
        return Instructions(
            prefix=prefix,
            journal=(str(self.cache.store.directory), self.cache.run.directory_of(scope.manifest)),
            function=name,
            scope=scope.digest,
            conditions=[LOCAL, f"{MANIFEST}={scope.manifest}"],
            inherited=self._inherited,
        )


def _manifest_in(conditions: Sequence[str]) -> str:
    return _conditions.value_in(conditions, MANIFEST)


@dataclass(slots=True)
class Entry:
    """The place of some calls in the cache. It is the `Listener` of the attempt that computes them."""

    lookup: Lookup
    name: str
    #: The scope of each call, or None if its result cannot be kept.
    scopes: list[Scope | None] = field(default_factory=list)
    keys: list[bytes] = field(default_factory=list)
    continuations: list[Continuation | None] = field(default_factory=list)
    #: See `Digest.names`.
    names: list[frozenset[str]] = field(default_factory=list)
    #: Whether a device gets the calls as one, and returns the list of their values.
    is_batch: bool = False
    #: Whether results may be reused only if all calls have one, because they share a stream of random numbers.
    is_whole: bool = False

    def append(
        self,
        scope: Scope | None,
        key: bytes,
        continuation: Continuation | None = None,
        names: frozenset[str] = frozenset(),
    ) -> None:
        self.scopes.append(scope)
        self.keys.append(key)
        self.continuations.append(continuation)
        self.names.append(names)

    def select(self, positions: Sequence[int]) -> Entry:
        selected = Entry(self.lookup, self.name, is_batch=self.is_batch, is_whole=self.is_whole)
        for n in positions:
            selected.append(self.scopes[n], self.keys[n], self.continuations[n], self.names[n])
        return selected

    @staticmethod
    def joined(entries: Sequence[Any]) -> Entry:
        joined = Entry(entries[0].lookup, entries[0].name)
        for entry in entries:
            joined.scopes += entry.scopes
            joined.keys += entry.keys
            joined.continuations += entry.continuations
            joined.names += entry.names
        return joined

    def release(self) -> None:
        """Frees the keys of calls that were cancelled, for equal calls that follow."""
        _keys.release(self.keys)

    def stored(self, places: Places | None = None) -> dict[int, Any]:
        """Returns the reusable values by position, and replays their effects."""
        if places is None:
            places = self._places()
        needed = len(self.keys) if self.is_whole else 0
        found = {}
        if sum(map(len, places.values())) >= needed:
            found = self._read(places)
        if len(found) < needed:
            found = {}
        self.lookup.cache.count(0, len(found))
        if found or self.lookup.continuation:
            self._continue_generators(found)
        return {position: reused.value for position, reused in found.items()}

    def claim(self, found: Mapping[int, Any]) -> Future[Places] | None:
        """Returns a future for the calls that were not `found`, if a killed run's jobs are computing all of them."""
        cache = self.lookup.cache
        if not (cache.left_jobs and cache.policy.waits_for_left_jobs):
            return None
        missing = self.select([n for n in range(len(self.keys)) if n not in found])
        if not missing.keys or missing.scopes[0] is None:
            return None
        scope = missing.scopes[0]
        names = scope.names.union(*missing.names)

        def accepts(conditions: Sequence[str]) -> bool:
            manifest = _manifest_in(conditions)
            if self.lookup.rejection(self.name, scope, conditions) is not None or cache.changed_argument(
                manifest, names
            ):
                return False
            cache.accept(manifest)
            return True

        return cache.left_jobs.claim(missing.keys, accepts)

    def _places(self) -> Places:
        cache = self.lookup.cache
        places: Places = defaultdict(dict)
        if not cache.index:
            return places
        rejections: dict[Hashable, str | None] = {}
        accepted = set()
        for position, scope in enumerate(self.scopes):
            if scope is None:
                continue
            first_reason = None
            for row, position_in_row, conditions in cache.index.pop(self.keys[position], ()):
                kind = scope.digest, conditions
                if kind not in rejections:
                    rejections[kind] = self.lookup.rejection(self.name, scope, conditions)
                reason = rejections[kind]
                if reason is None and cache.ignores_changes:
                    reason = cache.changed_argument(_manifest_in(conditions), scope.names | self.names[position])
                if reason is None:
                    places[row][position_in_row] = position
                    if conditions not in accepted:
                        accepted.add(conditions)
                        cache.accept(_manifest_in(conditions))
                    break
                first_reason = first_reason or reason
            else:
                if first_reason:
                    cache.explain(first_reason)
        return places

    def _read(self, places: Places) -> dict[int, Reused]:
        found = {}
        for row, positions in places.items():
            scope = self.scopes[next(iter(positions.values()))]
            assert scope
            try:
                for position_in_row, reused in self.lookup.read(self.name, scope, row, set(positions)).items():
                    found[positions[position_in_row]] = reused
            except Exception as error:
                reason = f"a result of {self.name} no longer loads"
                if type(error) is ClusterError:
                    reason = str(error)
                self.lookup.cache.explain(reason)
        return found

    def _continue_generators(self, found: Mapping[int, Reused]) -> None:
        for position in range(len(self.keys)):
            if position not in found:
                self.continuations[position] = self.lookup.continuation
            elif found[position].generators:
                self.lookup.advance_generators(found[position].generators)

    def _distinct_scopes(self) -> list[Scope]:
        return [*{id(it): it for it in self.scopes if it}.values()]

    def monitor(self, *, is_near_end: bool = True) -> Monitor:
        """`is_near_end` means that the process which gets these calls may get no further ones."""
        instructions = {id(it): self.lookup.instructions(self.name, it) for it in self._distinct_scopes()}
        if not any(instructions.values()):
            return Monitor()
        calls = zip(self.scopes, self.keys, self.continuations)
        planned = [PlannedCall(instructions.get(id(scope)), key, continuation) for scope, key, continuation in calls]
        return Recorder(planned, is_near_end)

    def labels(self, reader: ExactReader, failed: Sequence[int] = ()) -> list[Label]:
        """Returns the labels for a device's result: one for each scope, and none if the result must not be stored."""
        lookup = self.lookup
        if reader.code.unpickles or not lookup.requests.batch_options.finder.is_offer_current():
            return []
        common = [*lookup.trust, f"{CLASSES}={json.dumps(names_of(reader.code))}"]
        if lookup.requests.pool.is_compared:
            common.append(COMPARED)
        if self.is_batch:
            common.append(BATCH)
        labels = []
        for scope in self._distinct_scopes():
            keys = (key if self.scopes[n] is scope and n not in failed else NO_KEY for n, key in enumerate(self.keys))
            with contextlib.suppress(ClusterError, OSError, OutOfTime):
                met = [lookup.condition(name, scope, reader.files.snapshot) for name in self._device_conditions(scope)]
                labels.append(Label(scope.digest, [*common, *met, f"{MANIFEST}={scope.manifest}"], b"".join(keys)))
        return labels

    def _device_conditions(self, scope: Scope) -> list[str]:
        requests = self.lookup.requests
        names = [PATHS]
        if requests.batch_options.options.packages or any(it.needs.modules or it.needs.optional for it in scope.codes):
            names.append(PACKAGES)
        if requests.pool.sharing.roots:
            names.append(SHARED_FILES)
        return names

    def on_device_result(self, reader: ExactReader, line: Line, outcomes: Sequence[Outcome]) -> None:
        failed = [position for position, (_, error) in enumerate(outcomes) if error is not None]
        if len(failed) == len(outcomes):
            return
        finished = self
        if self.is_batch:  # It may have handed back its last calls.
            finished = self.select(range(sum(len(values) for values, error in outcomes if error is None)))
            failed = []
        for label in finished.labels(reader, failed):
            self.lookup.cache.store.keep(label, line["value"], line.get("digest"))
