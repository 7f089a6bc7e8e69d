"""The tasks of a client that keeps results. Calls with a stored result are left out of their task."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import NamedTuple

from .._dispatch._exact import ExactTasks, KeptCall, PoolState
from .._dispatch._futures import Submitted, Task
from .._dispatch._reading import ExactReader
from .._dispatch._request import Request
from .._dispatch._seeds import RandomStream
from .._dispatch._sending import Sending
from .._errors import ClusterError
from .._files._snapshot import Snapshot as SharedFiles
from .._forking import no_fork
from .._pickling._fingerprint import digest_of, fingerprint_of
from .._pickling._program import Packed
from .._task import Outcome, Part
from .._transport._api import ApiClient
from ._hybrid_call import HybridCall
from ._inputs import conditions_of, inputs_of
from ._keeper import Keeper, Receipt
from ._store import KEY_BYTES, Label

_MAX_FINGERPRINTS = 64


class _Scope(NamedTuple):
    """The calls of one submission that have the same inputs."""

    definitions: Packed
    shared: SharedFiles | None
    #: None if their results cannot be kept.
    digest: str | None


class KeptTasks(ExactTasks):
    """The `TaskFactory` of one `submit` or `map`."""

    def __init__(self, sending: Sending, pool: PoolState, keeper: Keeper, api: ApiClient, *, is_strict: bool) -> None:
        super().__init__(sending, pool, is_strict=is_strict)
        self._keeper, self._api, sending.journal = keeper, api, keeper
        self._conditions = conditions_of(sending.options.fields, api.http.url)
        self._conditions += ["compared with this machine"] if pool.is_compared else []
        self._scope: _Scope | None = None
        pool.sharing.is_always_exact |= keeper.reuses

    def _pack_now(self, definitions: Sequence[object]) -> Packed:
        packed, known = super()._pack_now(definitions), self._keeper.fingerprints
        if (fingerprint := known.get(packed.key)) is None:
            if len(known) >= _MAX_FINGERPRINTS:
                known.clear()
            with no_fork():
                fingerprint = known[packed.key] = fingerprint_of(definitions)
        return packed._replace(fingerprint=fingerprint)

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
        # Seeded numbers follow the chunk, so each of its calls depends on the others.
        chunk = digest_of(it.encode() for it in (repr(stream), *(it.text for it in calls))) if stream else ""
        keys = self._keeper.keys(scope.digest, (f"{chunk}{callee.text}{it.text}" for it in calls))
        reused = self._reused(name, scope, parts, keys, is_whole=stream is not None)
        self._keeper.count(len(calls) * weight, len(reused) * weight)
        if len(reused) < len(calls):
            missing = [pair for position, pair in enumerate(zip(calls, keys)) if position not in reused]
            task = self._kept(name, scope, callee, missing, stream, submitted, is_divisible=single is not None)
        else:
            reader, _ = self._reader(name, definitions, parts)
            task = Task(Request(self.sending, name, definitions, parts), reader, submitted)
            task.request, task.is_stored = None, True
        task.reused = reused
        return task

    def _kept(
        self,
        name: str,
        scope: _Scope,
        callee: Part,
        calls: Sequence[tuple[Part, bytes]],
        stream: RandomStream | None,
        submitted: Submitted | None = None,
        *,
        is_divisible: bool = False,
    ) -> Task:
        """Returns the task for these calls, each of which has its key beside it."""

        def single(position: int) -> Task:
            return self._kept(name, scope, callee, [calls[position]], stream and stream.for_call(position))

        parts = (callee, *(part for part, _ in calls))
        task = super().task(name, scope.definitions, parts, stream, submitted, single if is_divisible else None)
        assert isinstance(task.reader, ExactReader)
        assert scope.digest
        label = Label(scope.digest, self._conditions, b"".join(key for _, key in calls))
        shared = scope.shared.digest if scope.shared else None
        is_current = partial(task.reader.files.has_shared_files, shared)
        task.reader.on_read = Receipt(self._keeper, label, is_current, submitted.calls if submitted else 1)
        return task

    def kept_call(
        self, name: str, definitions: Packed, parts: Sequence[Part], weight: int, earlier: KeptCall | None
    ) -> KeptCall | None:
        scope = self._scope_of(name, definitions, parts)
        if scope.digest is None:
            return None
        text = "".join(it.text for it in parts)
        if isinstance(earlier, HybridCall) and earlier.identity == (scope.digest, text):
            return earlier
        [key] = self._keeper.keys(scope.digest, [text])
        return HybridCall(
            self._keeper,
            Label(scope.digest, self._conditions, key),
            weight,
            identity=(scope.digest, text),
            shared=scope.shared.digest if scope.shared else None,
            is_exact=scope.shared is None or self._files.state(()).is_exact,
            new_reader=lambda: self._reader(name, definitions, parts)[0],
        )

    def _scope_of(self, name: str, definitions: Packed, parts: Sequence[Part]) -> _Scope:
        # A stored result is never unpickled, and the inputs of a call that runs on this machine are not known.
        if self._options.unpickles or self._is_local:
            return _Scope(definitions, None, None)
        try:
            names = [*self._pool.sharing.initial_names, *(path for it in parts for path in it.paths)]
            shared = self._files.state(names).snapshot if self._pool.sharing.roots else None
            if not (self._scope and self._scope.definitions is definitions and self._scope.shared is shared):
                if inputs := inputs_of(
                    definitions, self.sending, self._state, self._files, shared, is_hybrid=self._pool.is_hybrid
                ):
                    self._keeper.begin(name, inputs, self._conditions, self._api)
                self._scope = _Scope(definitions, shared, inputs.scope if inputs else None)
        except (ClusterError, OSError):  # The task meets the same error, and reports it.
            return _Scope(definitions, None, None)
        return self._scope

    def _reused(
        self, name: str, scope: _Scope, parts: Sequence[Part], keys: Sequence[bytes], *, is_whole: bool
    ) -> dict[int, Outcome]:
        """Reads the stored results, by the positions of their calls. With `is_whole`, returns all or none."""
        assert scope.digest
        found = self._keeper.find(scope.digest, self._conditions, keys)
        reused: dict[int, Outcome] = {}
        if is_whole and sum(map(len, found.values())) < len(keys):
            return reused
        for number, positions in found.items():
            if stored := self._keeper.store.message(number):
                (label, message), (reader, _) = stored, self._reader(name, scope.definitions, parts)
                outcomes = reader.read_stored(message, len(label.keys) // KEY_BYTES, positions.keys())
                reused |= {positions[position]: it for position, it in outcomes.items()}
        return {} if is_whole and len(reused) < len(keys) else reused
