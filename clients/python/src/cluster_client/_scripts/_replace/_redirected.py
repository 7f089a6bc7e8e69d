"""The classes that standard pools become in a block without `hybrid`, whose calls run on devices."""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Executor, ProcessPoolExecutor
from typing import Any

from ..._api._executor import ClusterExecutor
from ..._api._pool import Pool
from ..._errors import RanLocally
from ..._packing._calls._exact import Warned, working_directory
from ..._packing._calls._request import Request, ResultReader
from ..._packing._calls._start import Start, method_of
from ..._packing._results._unpickling import ResultIsPickle
from ..._running._processes._pool import LocalPool
from ..._running._tasks._task import Task
from ..._support._notices import Origin
from ..._support._task import Outcome
from ._replacement import active
from ._shared_pool import generations


class RedirectedExecutor(ClusterExecutor, ProcessPoolExecutor):  # type: ignore[misc, unused-ignore]
    _reports_reuse = False

    def __init__(
        self,
        max_workers: int | None = None,
        mp_context: Any = None,
        initializer: Callable[..., object] | None = None,
        initargs: Iterable[Any] = (),
        *,
        max_tasks_per_child: int | None = None,
        start_method: str | None = None,
    ) -> None:
        """`start_method` is for a pool that is no `ProcessPoolExecutor`, and so starts its processes at once."""
        if max_workers is not None and max_workers <= 0:
            raise ValueError("max_workers must be greater than 0")
        block = active[-1]
        block.has_pools = True
        options = block.options.copy()
        if initializer is not None:
            options |= {"initializer": initializer, "initargs": initargs}
        if max_tasks_per_child is not None:
            options["max_tasks_per_child"] = max_tasks_per_child
        self._warm = block.warm
        if options.get("initializer"):  # It may configure libraries, which the next pool must not inherit.
            self._warm = []
        try:
            session = self._warm.pop()
        except IndexError:
            session = block.context.jobs.new_session()
        options.setdefault("session", session)
        super().__init__(**options)
        self._context.join(block.context, next(generations))
        forks_again = start_method is None or max_tasks_per_child is not None
        if start_method is None:
            start_method = "spawn" if max_tasks_per_child and mp_context is None else method_of(mp_context)
        pool = self._context.pool
        pool.start = Start(start_method, pool.warned.statements, forks_again=forks_again)
        self._context.set_size(max_workers, options.get("max_tasks_per_child"))
        self._local = LocalPool(functools.partial(_LocalExecutor, max_workers, mp_context), is_configured=True)
        self._dispatcher.run_locally = functools.partial(_run_locally, self._local, self._context.pool.warned)

    def map(self, fn: Callable[..., Any], *iterables: Iterable[Any], **options: Any) -> Iterator[Any]:
        if "submit" in vars(self):  # tqdm wraps it to count the calls of the standard `map`.
            options.pop("chunksize", None)
            return Executor.map(self, fn, *iterables, **options)
        return super().map(fn, *iterables, **options)

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        super().shutdown(wait, cancel_futures=cancel_futures)
        if wait:
            self._local.shutdown(wait=True, cancel_futures=True)
            self._warm.append(self._options.fields["session"])
            self._warm = []


class _LocalExecutor(ProcessPoolExecutor):
    """A `ProcessPoolExecutor` that runs locally: `replace_pools` redirects that class, but not its subclasses."""


def _run_locally(pool: LocalPool, warned: Warned, task: Task, request: Request, reader: ResultReader) -> None:
    text = f"{task.name} runs on this machine instead of the cluster. {ResultIsPickle(task.name)}"
    if text not in warned.texts:
        warned.texts.add(text)
        Origin.here().issue(RanLocally(text))

    def on_end(outcomes: list[Outcome], error: BaseException | None, _: str | None) -> None:
        if error:
            task.fail(error)
        else:
            task.deliver(outcomes)

    if task.owner.claim():
        pool.run(task, request, reader, working_directory(), on_end)


class RedirectedPool(Pool):
    @staticmethod
    def _new_executor(*args: Any, **options: Any) -> ClusterExecutor:
        return RedirectedExecutor(*args, start_method=method_of(options["mp_context"]), **options)
