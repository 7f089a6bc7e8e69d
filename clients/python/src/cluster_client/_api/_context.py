"""The state that an executor shares with the pools that `replace_pools` opens on its behalf."""

from __future__ import annotations

import uuid
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from .._cache._cache import ResultCache
from .._packing._calls._batch_options import BatchOptions, JobJournal, Options
from .._packing._calls._exact import PoolState
from .._packing._calls._seeds import Seeds
from .._running._dispatch._connection import Connection
from .._running._hybrid._run import HybridRun
from .._transport import _restrictions
from .._transport._groups import merged
from .._transport._script import stem_of

#: Fields that belong to one kind of redundancy, and do not carry over to another.
_REDUNDANCY_FIELDS = ("quorum", "checkRate")


@dataclass
class JobContext:
    """The connection and the default options from which an executor's jobs are made."""

    connection: Connection
    options: Options
    max_in_flight: int | None
    #: False if calls can also run locally. Nothing may then wait for the server before a call is sent.
    needs_server: bool
    seeds: Seeds = field(default_factory=Seeds)
    task_limit: int | None = None
    journal: JobJournal | None = None
    #: Whether `shutdown` and the end of the program wait for the calls.
    awaits_calls: bool = True
    watches_globals: bool = False
    #: The latest result of `submitting`, with the restrictions under which it was made.
    _submissions: tuple[object, BatchOptions] | None = None

    def new_session(self) -> str:
        """Names a session with interpreters of its own, which the server counts as part of the same script."""
        return f"{stem_of(self.options.fields['session'])}-{uuid.uuid4().hex[:12]}"

    def fields_with(self, fields: Mapping[str, Any]) -> dict[str, Any]:
        """Merges `fields` over the defaults, and checks the restrictions. Call this before any upload."""
        common = self.options.fields
        if "redundancy" in fields:
            common = {name: value for name, value in common.items() if name not in _REDUNDANCY_FIELDS}
        combined = _restrictions.inherited(self.connection.api.http.address, merged(common, in_camel_case(fields)))
        self.check_restrictions(combined)
        return combined

    def check_restrictions(self, fields: Mapping[str, Any]) -> None:
        self.connection.guard.check_options(fields)
        if self.needs_server:
            self.connection.guard.check_with_server(fields)

    def batch_options(self, options: Options) -> BatchOptions:
        finder = self.connection.finder
        uploads = self.connection.uploads
        return BatchOptions(
            finder,
            uploads,
            options,
            self.task_limit,
            self.journal,
            is_awaited=self.awaits_calls,
            watches_globals=self.watches_globals,
        )

    def submitting(self) -> BatchOptions:
        """Returns the job settings that all `submit` calls of the executor share.

        They are rebuilt when `replace_pools` changes the device group or the privacy that it imposes on the process.
        """
        restrictions = _restrictions.current()
        if self._submissions is None or self._submissions[0] != restrictions:
            options = replace(self.options, files=dict(self.options.files), fields=self.fields_with({}))
            self._submissions = restrictions, self.batch_options(options)
        return self._submissions[1]


@dataclass
class ExecutorContext:
    """The parts of a `ClusterExecutor` that other pools can use too."""

    jobs: JobContext
    pool: PoolState
    #: None unless results are kept for resuming.
    cache: ResultCache | None = None
    #: None unless local processes compute too.
    hybrid_run: HybridRun | None = None

    def set_size(self, processes: int | None, max_tasks_per_child: int | None) -> None:
        """Takes note of a pool whose calls all see each other's changes to variables, as they share one process."""
        self.pool.has_one_process = self.jobs.watches_globals = processes == 1 and max_tasks_per_child != 1

    def use_cache(self, cache: ResultCache | None) -> None:
        self.cache = cache
        self.jobs.journal = cache
        self.jobs.connection.finder.memory = cache

    def join(self, first: ExecutorContext, generation: int) -> None:
        """Makes this a further pool of `first`'s block, with the same packages, seeds, cache and warnings."""
        self.jobs.connection.finder = first.jobs.connection.finder
        self.jobs.seeds = first.jobs.seeds
        self.pool = replace(first.pool, sharing=self.pool.sharing, generation=generation, frozen={})
        self.use_cache(first.cache)


def in_camel_case(fields: Mapping[str, Any]) -> dict[str, Any]:
    """Converts field names to the API's camel case, such as `timeout_ms` to `timeoutMs`."""
    renamed = {}
    for name, value in fields.items():
        first, *others = name.split("_")
        if name == "requires" and isinstance(value, Mapping):
            value = in_camel_case(value)
        renamed[first + "".join(map(str.capitalize, others))] = value
    return renamed
