"""Runs the early imports (`early-imports.js`), and notes what their result depends on."""

import gc
import importlib
import json
import re
import sys
import traceback
from collections.abc import Callable, Iterable
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

from . import imports, seeding, streams

#: The modules that may draw entropy while they are imported, because no result depends on what they keep. The entropy
#: is the same in every interpreter, so a generator that any other module kept would repeat its numbers in every slot.
_HARMLESS_DRAWS = {
    'multiprocessing.process',  # The key that authenticates child processes, which devices do not have.
    'numpy.random.mtrand',  # The global generator, which `seeding` seeds for each program and shard.
    'scipy.stats._new_distributions',  # Samples in docstrings.
    # Default arguments of private classes. The estimators always pass their own generator.
    'sklearn.ensemble._hist_gradient_boosting.grower',
    'sklearn.ensemble._hist_gradient_boosting.splitting',
}

#: The modules that early imports did not find, each with the packages on the stack from the innermost on. The Python
#: client reports some of them to its caller.
not_found: list[tuple[str, list[str]]] = []


class _Watcher:
    """The last finder in `sys.meta_path`, and a wrapper around the execution of modules."""

    def __init__(self, drawn_bytes: Callable[[], int]) -> None:
        self.sought: set[str] = set()
        self.drawers: set[str] = set()
        self._drawn_bytes = drawn_bytes
        self._drawn = drawn_bytes()
        self._loading = ['']

    def find_spec(self, name: str, path: Any, target: ModuleType | None = None) -> None:  # noqa: ARG002
        self.sought.add(name.partition('.')[0])
        modules = (str(frame.f_globals.get('__name__')) for frame, _ in traceback.walk_stack(sys._getframe(1)))
        not_found.append((name, list(dict.fromkeys(it.partition('.')[0] for it in modules))))

    def find_distributions(self, context: Any) -> Iterable[Any]:
        self.sought.add(re.sub(r'[-_.]+', '_', context.name).lower() if context.name else '*')
        return ()

    def load(self, spec: ModuleSpec) -> ModuleType:
        self.sought.add(spec.name.partition('.')[0])
        self.note_draws()
        self._loading.append(spec.name)
        try:
            return imports.load(spec)
        finally:
            self.note_draws()
            self._loading.pop()

    def note_draws(self) -> None:
        before, self._drawn = self._drawn, self._drawn_bytes()
        if self._drawn > before:
            self.drawers.add(self._loading[-1])

    def close(self) -> None:
        self.note_draws()
        del self._drawn_bytes


def run(names: str, drawn_bytes: Callable[[], int]) -> str:
    """Imports modules, whose names are separated by spaces. Returns the JSON of `ImportRecord` in `launch.js`."""
    watcher = _Watcher(drawn_bytes)
    sys.stdout, sys.stderr = (it.text() for it in streams.OUTPUT)
    seeding.reseed(0)
    imports.install(watcher.load)
    sys.meta_path.append(watcher)
    problem = None
    try:
        imports.refresh()
        for name in names.split():
            importlib.import_module(name)
    except BaseException as error:
        if re.search('MemoryError|out of memory|allocat', ''.join(traceback.format_exception(error))):
            raise MemoryError from error
        problem = f'an import has raised {type(error).__name__}'
    sys.meta_path.remove(watcher)
    imports.install()
    # A snapshot cannot hold a JavaScript function, and this frame lives on if a library has kept an exception.
    watcher.close()
    del drawn_bytes
    if drawers := sorted(watcher.drawers - _HARMLESS_DRAWS):
        problem = f'entropy was drawn by {", ".join(drawers)}'
    elif seeding.has_drawn():
        problem = 'a global random generator was used'
    # A collection would call into most libraries, and so make a restored interpreter load them.
    gc.freeze()
    return json.dumps({'sought': sorted(watcher.sought), 'problem': problem})
