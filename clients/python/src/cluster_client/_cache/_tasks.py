"""Creates tasks for a client that stores results for resuming. Calls that already have a stored result are not sent."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from functools import partial
from typing import NamedTuple

from .._calls._exact import ExactTasks, KeptCall, PoolState
from .._calls._futures import EarlierAttempt, Submitted, Task
from .._calls._request import Request
from .._calls._seeds import RandomStream
from .._calls._sending import Sending
from .._errors import ClusterError, OutOfTime, Unreachable
from .._files._sharing import ItemFiles, Sharing
from .._files._snapshot import Snapshot as SharedFiles
from .._packages._finder import Finder
from .._pickling._fingerprint import digest_of, fingerprint_of
from .._pickling._program import Packed
from .._support._forking import no_fork
from .._support._task import Outcome, Part
from .._transport._api import ApiClient
from ._cache import Keeper
from ._entry import StoreEntry, stored_outcomes
from ._inputs import conditions_of, inputs_of
from ._store import KEY_BYTES, Label, Places

_MAX_FINGERPRINTS = 64
#: After the server has failed to list its packages, a hybrid run neither looks up nor stores results for this long.
#: Both need that list, and each further request would wait for the unreachable server again.
_PAUSE_SECONDS = 60.0


class _Scope(NamedTuple):
    """The inputs that calls of one `submit` or `map` have in common: their code and the files shared with devices."""

    definitions: Packed
    shared: SharedFiles | None
    #: The hash of the calls' common inputs, or None if their results cannot be stored.
    digest: str | None


class KeptTasks(ExactTasks):
    """Creates the tasks of one `submit` or `map`, reusing stored results and storing new ones."""

    def __init__(self, sending: Sending, pool: PoolState, keeper: Keeper, api: ApiClient, *, is_strict: bool) -> None:
        super().__init__(sending, pool, is_strict=is_strict)
        self._keeper, self._api = keeper, api
        sending.journal = sending.finder.memory = keeper
        self._conditions = conditions_of(sending.options.fields, api.http.url)
        self._conditions += ["compared with this machine"] if pool.is_compared else []
        self._scope: _Scope | None = None
        #: A cache of the most recently serialised code: as it was serialised, and with its run-independent hash added.
        self._latest_definitions: tuple[Packed, Packed] | None = None
        pool.sharing.is_always_exact |= keeper.reuses

    def _pack_now(self, definitions: Sequence[object]) -> Packed:
        packed, known = super()._pack_now(definitions), self._keeper.fingerprints
        if (latest := self._latest_definitions) and latest[0] is packed:
            return latest[1]
        if (fingerprint := known.get(packed.key)) is None:
            if len(known) >= _MAX_FINGERPRINTS:
                known.clear()
            with no_fork():
                fingerprint = known[packed.key] = fingerprint_of(definitions)
        latest = self._latest_definitions = packed, packed._replace(fingerprint=fingerprint)
        return latest[1]

    def task(
        self,
        name: str,
        definitions: Packed,
        parts: Sequence[Part],
        stream: RandomStream | None = None,
        submitted: Submitted | None = None,
        single: Callable[[int], Task] | None = None,
    ) -> Task:
        callee, *calls = parts
        scope, weight = self._scope_of(name, definitions, parts), submitted.calls if submitted else 1
        if scope.digest is None:
            self._keeper.explain(f"the results of {name} cannot be kept")
            self._keeper.count(len(calls) * weight, 0)
            return super().task(name, definitions, parts, stream, submitted, single)
        # With a seed, the calls of a chunk share one random stream, so each call's key covers the whole chunk.
        chunk = digest_of(it.encode() for it in (repr(stream), *(it.text for it in calls))) if stream else ""
        keys = self._keeper.keys(scope.digest, chunk + callee.text, [call.text for call in calls])
        places = self._keeper.find(scope.digest, self._conditions, keys)
        reused = self._read_stored(name, scope, parts, places, is_whole=stream is not None) if places else {}
        self._keeper.count(len(calls) * weight, len(reused) * weight)
        if len(reused) < len(calls):
            if reused:
                missing = [position for position in range(len(calls)) if position not in reused]
                parts, keys = (callee, *(calls[n] for n in missing)), [keys[n] for n in missing]
            task = self._task_with_entry(
                name, scope, parts, b"".join(keys), stream, submitted, is_divisible=single is not None
            )
            self._wait_for_left_jobs(task, scope, parts, keys, is_whole=stream is not None or single is None)
        else:
            reader, _ = self._reader(name, definitions, parts)
            task = Task(Request(self.sending, name, definitions, parts), reader, submitted)
            task.request, task.is_stored = None, True
        task.reused = reused
        return task

    def _task_with_entry(
        self,
        name: str,
        scope: _Scope,
        parts: Sequence[Part],
        keys: bytes,
        stream: RandomStream | None,
        submitted: Submitted | None = None,
        *,
        is_divisible: bool = False,
    ) -> Task:
        """Creates a task whose result will be stored for resuming.

        `parts` holds the serialised function, followed by each call's arguments. `keys` holds the concatenated keys
        under which the calls' results are stored.
        """

        def single(position: int) -> Task:
            key, alone = keys[position * KEY_BYTES : (position + 1) * KEY_BYTES], (parts[0], parts[position + 1])
            return self._task_with_entry(name, scope, alone, key, stream and stream.for_call(position))

        task = super().task(name, scope.definitions, parts, stream, submitted, single if is_divisible else None)
        self._keep_result(task, self._store_entry(scope, keys, submitted.calls if submitted else 1))
        return task

    def kept_call(
        self, name: str, definitions: Packed, parts: Sequence[Part], weight: int, earlier: KeptCall | None
    ) -> KeptCall | None:
        scope = self._scope_of(name, definitions, parts)
        if scope.digest is None:
            return None
        text = "".join(part.text for part in parts)
        if isinstance(earlier, StoreEntry) and (earlier.label.scope, earlier.text) == (scope.digest, text):
            return earlier
        [key] = self._keeper.keys(scope.digest, "", [text])
        return self._store_entry(scope, key, weight, text)

    def _store_entry(self, scope: _Scope, keys: bytes, weight: int, text: str = "") -> StoreEntry:
        assert scope.digest
        shared = scope.shared.digest if scope.shared else None
        is_exact = scope.shared is None or self._files.state(()).is_exact
        return StoreEntry(
            self._keeper,
            Label(scope.digest, self._conditions, keys),
            weight,
            partial(_is_current_on_device, self.sending.finder, shared),
            partial(_is_current_here, self._pool.sharing, shared, is_exact=is_exact),
            text,
        )

    def _scope_of(self, name: str, definitions: Packed, parts: Sequence[Part]) -> _Scope:
        # Results are neither stored nor reused in three cases: with `results="pickle"`, because a device's stored
        # result is never unpickled; for a function that must run on this machine, because its inputs are not known; and
        # for a while after a server outage.
        if self._options.unpickles or self._is_local or time.monotonic() < self._keeper.paused_until:
            return _Scope(definitions, None, None)
        try:
            shared = None
            if self._pool.sharing.roots:
                names = [*self._pool.sharing.initial_names, *(path for part in parts for path in part.paths)]
                shared = self._files.state(names).snapshot
            if not (self._scope and self._scope.definitions is definitions and self._scope.shared is shared):
                if inputs := inputs_of(
                    definitions, self.sending, self._state, self._files, shared, is_hybrid=self._pool.is_hybrid
                ):
                    self._keeper.begin(name, inputs, self._conditions, self._api)
                self._scope = _Scope(definitions, shared, inputs.scope if inputs else None)
        except (ClusterError, OSError, OutOfTime) as error:
            # Go on without storing results. Sending the task will hit the same error, and report it to the user.
            if self._pool.is_hybrid and isinstance(error, Unreachable | OutOfTime):
                self._keeper.paused_until = time.monotonic() + _PAUSE_SECONDS
            return _Scope(definitions, None, None)
        return self._scope

    def _read_stored(
        self, name: str, scope: _Scope, parts: Sequence[Part], places: Places, *, is_whole: bool
    ) -> dict[int, Outcome]:
        """Returns the reusable stored results of a task's calls, keyed by each call's position in the task.

        With `is_whole`, returns nothing unless every call has such a result.
        """
        calls = len(parts) - 1
        if is_whole and sum(map(len, places.values())) < calls:
            return {}
        found = stored_outcomes(self._keeper.store, places, lambda: self._reader(name, scope.definitions, parts)[0])
        return {} if is_whole and len(found) < calls else found

    def _wait_for_left_jobs(
        self, task: Task, scope: _Scope, parts: Sequence[Part], keys: Sequence[bytes], *, is_whole: bool
    ) -> None:
        """Makes a task wait for a killed run's jobs, instead of being sent, if those are already computing its calls.

        This does not apply to hybrid runs, whose local processes can compute the calls at once.
        """
        assert scope.digest
        left_jobs = None if self._pool.is_hybrid or task.done() else self._keeper.left_jobs
        if left_jobs is None or (claim := left_jobs.claim(scope.digest, self._conditions, keys)) is None:
            return
        name, weight = task.name, task.calls // len(keys)

        def outcomes() -> dict[int, Outcome]:
            found = self._read_stored(name, scope, parts, claim.result(), is_whole=is_whole)
            self._keeper.count(0, len(found) * weight)
            return found

        task.earlier = EarlierAttempt(claim, outcomes)
        task.add_done_callback(lambda _: claim.cancel())


def _is_current_on_device(finder: Finder, shared: str | None, files: ItemFiles) -> bool:
    return files.has_shared_files(shared) and finder.is_offer_current()


def _is_current_here(sharing: Sharing, shared: str | None, *, is_exact: bool) -> bool:
    """Whether the files that `share=` sends to devices still have the hash `shared`, which is None if there are none.

    `is_exact` says that this hash came from a fresh scan of all files. A hash from a cached scan is not trusted.
    """
    try:
        return shared is None or (is_exact and sharing.snapshot(is_forced=True)[0].digest == shared)
    except (ClusterError, OSError):
        return False
