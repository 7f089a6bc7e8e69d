"""Reads and writes one task's result in the resume store, whether a device or a local process computes it."""

from __future__ import annotations

import pickle
from collections.abc import Callable, Sequence, Set
from dataclasses import dataclass
from functools import partial
from typing import Any

from .._files._sharing import ItemFiles
from .._results._reading import ExactReader
from .._support._forking import no_fork
from .._support._task import Outcome
from ._cache import Keeper, Receipt
from ._store import KEY_BYTES, Label, Places, Store

#: The entry in `Label.conditions` that marks a stored result as computed locally, and therefore safe to unpickle. The
#: mark is not part of the result's bytes, because a device could forge it there.
_IS_LOCAL = "computed on this machine"


def stored_outcomes(store: Store, places: Places, new_reader: Callable[[], ExactReader]) -> dict[int, Outcome]:
    """Loads the stored results that `places` locates, and replays their output, logs and files.

    Returns those that can be reused, keyed by the position of their call among the requested calls.
    """
    outcomes: dict[int, Outcome] = {}
    for number, positions in places.items():
        if stored := store.message(number):
            usable = _usable_outcomes(*stored, new_reader(), positions.keys())
            outcomes |= {positions[position]: outcome for position, outcome in usable.items()}
    return outcomes


def _usable_outcomes(label: Label, message: bytes, reader: ExactReader, wanted: Set[int]) -> dict[int, Outcome]:
    """Decodes a stored message with the results of several calls, and returns the reusable ones at positions `wanted`.

    The message is a pickle if a local process has computed it, and otherwise in the format that devices return.
    """
    if _IS_LOCAL not in label.conditions:
        return reader.read_stored(message, len(label.keys) // KEY_BYTES, wanted)
    try:
        with no_fork():
            values = pickle.loads(message)
    except Exception:
        # The stored pickle no longer loads, for example because one of its classes was removed. Recompute the calls.
        return {}
    return {position: (values[position], None) for position in wanted}


@dataclass(slots=True)
class StoreEntry:
    """Looks up and saves one task's result in the database that `--resume` reads. Implements `KeptCall`."""

    keeper: Keeper
    label: Label
    #: How many of the program's calls each call in the task counts as. It is above 1 if a batch is sent as one call.
    weight: int
    #: Whether the device ran the task with the same shared files and packages that the result is stored under.
    is_current_on_device: Callable[[ItemFiles], bool]
    #: Whether the shared files on this machine still match those that the result is stored under.
    is_current_here: Callable[[], bool]
    #: The serialised call, for a task of a program's own pool. It shows whether the arguments have changed when the
    #: task is serialised again.
    text: str = ""

    def stored(self, reader: ExactReader) -> Outcome | None:
        places = self.keeper.find(self.label.scope, self.label.conditions, [self.label.keys])
        outcome = stored_outcomes(self.keeper.store, places, lambda: reader).get(0)
        self.keeper.count(self.weight, self.weight if outcome else 0)
        return outcome

    def watch(self, reader: ExactReader) -> None:
        reader.on_read = Receipt(self.keeper, self.label, partial(self.is_current_on_device, reader.files), self.weight)
        reader.on_effects = partial(self.keeper.note_effects, self.label.scope, reader.name)

    def keep_local(self, values: Sequence[Any]) -> None:
        # Do not store a local result if the shared files have changed, or if the function prints, logs or writes files.
        # Those effects are not captured from a local process, so a later run could not replay them.
        if self.label.scope in self.keeper.scopes_with_effects or not self.is_current_here():
            return
        try:
            with no_fork():
                message = pickle.dumps(list(values), 5)
        except Exception:
            return
        label = self.label._replace(conditions=[*self.label.conditions, _IS_LOCAL])
        self.keeper.keep(label, message, len(values) * self.weight)
