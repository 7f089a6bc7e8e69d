"""The stored result of one task of a hybrid pool, which either side may compute."""

from __future__ import annotations

import pickle
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Any

from .._dispatch._reading import ExactReader
from .._forking import no_fork
from .._task import Outcome
from ._keeper import Keeper, Receipt
from ._store import Label

#: The condition that marks a message as a pickle. It is not in the message, because a device chooses those bytes.
_IS_LOCAL = "computed on this machine"


@dataclass
class HybridCall:
    """A `KeptCall`."""

    keeper: Keeper
    label: Label
    #: The number of the program's calls in the task.
    weight: int
    #: The scope and the arguments, which show whether the task is still the same when it is packed again.
    identity: tuple[str, str]
    #: The digest of the shared files, and whether all of them were examined for it.
    shared: str | None
    is_exact: bool
    new_reader: Callable[[], ExactReader]

    def stored(self) -> Outcome | None:
        outcome = None
        for number in self.keeper.find(self.label.scope, self.label.conditions, [self.label.keys]):
            if stored := self.keeper.store.message(number):
                outcome = self._read(*stored)
        self.keeper.count(self.weight, self.weight if outcome else 0)
        return outcome

    def _read(self, label: Label, message: bytes) -> Outcome | None:
        if _IS_LOCAL not in label.conditions:
            return self.new_reader().read_stored(message, 1, {0}).get(0)
        try:
            with no_fork():
                return pickle.loads(message), None
        except Exception:  # A class of the result has gone.
            return None

    def watch(self, reader: ExactReader) -> None:
        is_current = partial(reader.files.has_shared_files, self.shared)
        reader.on_read = Receipt(self.keeper, self.label, is_current, self.weight)
        reader.on_effects = partial(self.keeper.scopes_with_effects.add, self.label.scope)

    def keep_local(self, value: Any) -> None:
        # The output and the files of a local process are not captured, so they could not be restored.
        if not self.is_exact or self.label.scope in self.keeper.scopes_with_effects:
            return
        try:
            with no_fork():
                message = pickle.dumps(value, 5)
        except Exception:
            return
        self.keeper.keep(self.label._replace(conditions=[*self.label.conditions, _IS_LOCAL]), message, self.weight)
