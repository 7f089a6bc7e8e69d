"""Reads and writes one task's result in the resume store, whether a device or a local process computes it."""

from __future__ import annotations

import pickle
from collections.abc import Callable, Sequence, Set
from dataclasses import dataclass
from functools import partial
from typing import Any

from .._dispatch._reading import ExactReader
from .._files._sharing import ItemFiles
from .._forking import no_fork
from .._task import Outcome
from ._keeper import Keeper, Receipt
from ._store import KEY_BYTES, Label, Places, Store

#: The label condition that marks a stored result as a local pickle. The mark is kept outside the stored bytes, because
#: a device could forge it there.
_IS_LOCAL = "computed on this machine"


def stored_outcomes(store: Store, places: Places, new_reader: Callable[[], ExactReader]) -> dict[int, Outcome]:
    """Returns the reusable stored results by call position, and replays their output, logs and files."""
    outcomes: dict[int, Outcome] = {}
    for number, positions in places.items():
        if stored := store.message(number):
            usable = _usable_outcomes(*stored, new_reader(), positions.keys())
            outcomes |= {positions[position]: outcome for position, outcome in usable.items()}
    return outcomes


def _usable_outcomes(label: Label, message: bytes, reader: ExactReader, wanted: Set[int]) -> dict[int, Outcome]:
    """Reads the wanted positions of a message, which may come from a device or from a local process."""
    if _IS_LOCAL not in label.conditions:
        return reader.read_stored(message, len(label.keys) // KEY_BYTES, wanted)
    try:
        with no_fork():
            values = pickle.loads(message)
    except Exception:  # A class of the result has gone.
        return {}
    return {position: (values[position], None) for position in wanted}


@dataclass(slots=True)
class StoreEntry:
    """The entry for one task's result in the resume store. Implements `KeptCall`."""

    keeper: Keeper
    label: Label
    #: The number of the program's calls that each call of the task stands for.
    weight: int
    #: Whether the device ran the task with the same shared files and packages that the result is stored under.
    is_current_on_device: Callable[[ItemFiles], bool]
    #: Whether the shared files on this machine still match those that the result is stored under.
    is_current_here: Callable[[], bool]
    #: The packed arguments of a replaced pool's task, to detect whether they have changed when it is packed again.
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
        # The output and the files of a local process are not captured, so they could not be restored.
        if self.label.scope in self.keeper.scopes_with_effects or not self.is_current_here():
            return
        try:
            with no_fork():
                message = pickle.dumps(list(values), 5)
        except Exception:
            return
        label = self.label._replace(conditions=[*self.label.conditions, _IS_LOCAL])
        self.keeper.keep(label, message, len(values) * self.weight)
