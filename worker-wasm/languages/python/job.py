"""The `job` parameter of a program, for the progress and the checkpoints of one shard."""

import numbers
import sys
from collections.abc import Callable, Iterable
from functools import cached_property
from types import ModuleType
from typing import Any, Protocol

from . import imports, seeding, values


class ShardHost(Protocol):
    """The functions of `runtime.js` that concern the running shard."""

    def progress(self, fraction: float) -> None: ...
    def checkpoint(self, encode: Callable[[], bytes | None]) -> str | None: ...
    def restored(self) -> Any: ...


def load_format() -> ModuleType:
    """Imports the checkpoint format, which is not in the snapshot since most programs never need it."""
    from . import checkpoints

    return checkpoints


class Job:
    """Reports progress, and saves the state from which another device can resume this shard."""

    def __init__(self, host: ShardHost) -> None:
        self._host = host
        #: Classes whose instances checkpoints may contain, besides those at the top level of the program's modules.
        self.classes: list[type] = []
        #: The rows that a generator function has yielded, and their conversions.
        self._rows: list[Any] = []
        self._changes: list[str] = []

    def progress(self, fraction: float) -> None:
        """Reports the finished part of this shard, from 0 to 1."""
        if not isinstance(fraction, float | numbers.Real):
            raise TypeError(f'job.progress() takes a number from 0 to 1, not {type(fraction).__name__}')
        self._host.progress(float(fraction))

    def checkpoint(self, value: object) -> None:
        """Saves `value` as it is now, unless the last checkpoint is too recent."""
        errors: list[Exception] = []

        def encode() -> Any:
            try:
                return load_format().dumps(value, (seeding.state(), self._rows, self._changes), self._classes())
            except Exception as error:  # Pyodide would print an exception that passes through JavaScript.
                errors.append(error)
                return None

        problem = self._host.checkpoint(encode)
        if errors or problem:
            raise errors.pop() if errors else TypeError(problem)

    @cached_property
    def restored(self) -> Any:
        """The value of the shard's last checkpoint, or None. The first read continues the global random generators."""
        data = self._host.restored()
        return None if data is None else load_format().loads(data.to_bytes(), self._resume, self._classes())

    def _resume(self, generators: Any, rows: list[Any], changes: list[str]) -> None:
        seeding.restore(*generators)
        self._rows[:], self._changes[:] = rows, changes

    def _classes(self) -> dict[str, type]:
        found = {str(number): kind for number, kind in enumerate(self.classes)}
        for name in sorted({'__main__', *imports.own_modules} & sys.modules.keys()):
            owners: list[object] = [sys.modules[name]]
            for owner in owners:
                for kind in vars(owner).values():
                    if isinstance(kind, type) and kind.__module__ == name and kind not in owners:
                        owners.append(kind)
                        found[f'{name}.{kind.__qualname__}'] = kind
        return found

    def dump_rows(self, rows: Iterable[Any]) -> tuple[str, str]:
        """Like `values.dump_rows`, but checkpoints include the rows so far."""
        plain = values.Plain(self._changes)
        plain.is_iterating = True
        for row in rows:
            self._rows.append(plain.of(row, f'result.{len(self._rows)}'))
        return values.dump_rows(self._rows)[0], values.note_of(self._changes)
