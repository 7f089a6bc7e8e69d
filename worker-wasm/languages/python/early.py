"""Runs the early imports (`early-imports.js`), and notes what their result depends on."""

import contextlib
import functools
import gc
import importlib
import json
import os
import re
import sys
import traceback
from collections.abc import Callable, Iterable, Iterator
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

from . import imports, seeding, streams

#: The modules that may draw entropy while they are imported, because no result depends on what they keep. The entropy
#: is the same in every interpreter, so a generator that any other module kept would repeat its numbers in every slot.
HARMLESS_DRAWS = {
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
#: The environment variables that early imports have read, each with the package and the value. `PACKAGE_*` stands for a
#: package that has listed them all. The Python client warns if a call sets one of them.
read_variables: dict[str, tuple[str, str | None]] = {}


class Counter:
    """A count that JavaScript keeps."""

    def __init__(self, read: Callable[[], int]) -> None:
        self._read = read
        self._latest = read()

    def has_grown(self) -> bool:
        """Whether the count has grown since the previous call."""
        before, self._latest = self._latest, self._read()
        return self._latest > before

    def close(self) -> None:
        # A snapshot cannot hold a JavaScript function, and this object lives on if a library has kept an exception.
        del self._read


def _distribution_name(context: Any) -> str:
    """The name that a search for distributions asks for, or `*` for all."""
    return re.sub(r'[-_.]+', '_', context.name).lower() if context.name else '*'


class _DeferredUploads:
    """The first finder in `sys.meta_path`. It finds nothing, but mounts each uploaded wheel once that is needed."""

    def __init__(self, modules: str, mount_if_uploaded: Callable[[str], str | None]) -> None:
        #: The modules of the uploads that are mounted.
        self.modules = set(modules.split())
        self._mount_if_uploaded = mount_if_uploaded

    def find_spec(self, name: str, path: Any, target: ModuleType | None = None) -> None:  # noqa: ARG002
        self._prepare(name.partition('.')[0])

    def find_distributions(self, context: Any) -> Iterable[Any]:
        self._prepare(_distribution_name(context))
        return ()

    @contextlib.contextmanager
    def watching_listings(self) -> Iterator[None]:
        """Mounts all uploads for code that lists site-packages, as a search for plugins may."""
        usual = {name: getattr(os, name) for name in ('listdir', 'scandir')}
        vars(os).update({name: self._watched(function) for name, function in usual.items()})
        try:
            yield
        finally:
            vars(os).update(usual)

    def _watched(self, function: Callable[[Any], Any]) -> Callable[[Any], Any]:
        @functools.wraps(function)
        def listing(path: Any = None) -> Any:
            is_path = isinstance(path, str | bytes | os.PathLike)
            is_site = is_path and os.path.realpath(os.fsdecode(path)) == imports.SITE
            # That module has called `find_distributions`.
            if is_site and sys._getframemodulename(1) != 'importlib.metadata':
                self._prepare('/')
            return function(path)

        return listing

    def _prepare(self, name: str) -> None:
        if (modules := self._mount_if_uploaded(name)) is not None:
            self.modules.update(modules.split())
            importlib.invalidate_caches()

    def close(self) -> None:
        # See `Counter.close`. A library may have kept a copy of `sys.meta_path`, or of `os.listdir`.
        self._mount_if_uploaded = lambda _: None


class Watcher:
    """The last finder in `sys.meta_path`, and a wrapper around the execution of modules."""

    def __init__(self, uploaded: set[str], entropy: Counter, clock: Counter) -> None:
        self.sought: set[str] = set()
        self.drawers: set[str] = set()
        #: Uploaded modules that may have kept the time, which would be stale in a restored interpreter.
        #: The server's packages and their dependencies read the clock too, but no result depends on what they keep.
        self.clock_readers: set[str] = set()
        self._uploaded = uploaded
        self._entropy = entropy
        self._clock = clock
        self._loading: list[str] = []

    def find_spec(self, name: str, path: Any, target: ModuleType | None = None) -> None:  # noqa: ARG002
        self.sought.add(name.partition('.')[0])
        modules = (str(frame.f_globals.get('__name__')) for frame, _ in traceback.walk_stack(sys._getframe(1)))
        not_found.append((name, list(dict.fromkeys(it.partition('.')[0] for it in modules))))

    def find_distributions(self, context: Any) -> Iterable[Any]:
        self.sought.add(_distribution_name(context))
        return ()

    def load(self, spec: ModuleSpec) -> ModuleType:
        self.sought.add(spec.name.partition('.')[0])
        self._note_reads()
        self._loading.append(spec.name)
        try:
            return imports.load(spec)
        finally:
            self._note_reads()
            self._loading.pop()

    def _note_reads(self) -> None:
        """Attributes the reads since the previous call to the innermost module that is being imported."""
        module = self._loading[-1] if self._loading else 'site'
        if self._entropy.has_grown():
            self.drawers.add(module)
        if self._clock.has_grown() and self._loading and self._uploaded.issuperset(self._loading):
            self.clock_readers.add(module)

    def note_variable(self, name: str | None, value: str | None = None) -> None:
        """Records a read of the environment. Without a `name`, all variables are listed."""
        package = self._loading[-1].partition('.')[0] if self._loading else 'site'
        if package not in sys.stdlib_module_names:
            read_variables.setdefault(name or f'{package.upper()}_*', (package, value))

    def close(self) -> None:
        self._note_reads()
        self._entropy.close()
        self._clock.close()

    def problem(self) -> str | None:
        """Why the state after the imports must not be shared between jobs."""
        if drawers := sorted(self.drawers - HARMLESS_DRAWS):
            return f'entropy was drawn by {", ".join(drawers)}'
        if self.clock_readers:
            return f'the clock was read by {", ".join(sorted(self.clock_readers))}'
        if seeding.has_drawn():
            return 'a global random generator was used'
        return None


@contextlib.contextmanager
def _noting_variables(watcher: Watcher) -> Iterator[None]:
    usual: Any = type(os.environ)

    class Noting(usual):  # type: ignore[misc]
        def __getitem__(self, name: str) -> Any:
            value = None
            try:
                return (value := super().__getitem__(name))
            finally:
                watcher.note_variable(str(name), value)

        def __iter__(self) -> Any:
            watcher.note_variable(None)
            return super().__iter__()

    os.environ.__class__ = Noting
    try:
        yield
    finally:
        os.environ.__class__ = usual


def run(
    names: str,
    uploaded: str,
    mount_if_uploaded: Callable[[str], str | None],
    drawn_bytes: Callable[[], int],
    clock_reads: Callable[[], int],
) -> str:
    """Imports modules, and returns the JSON of `ImportRecord` in `launch.js`.

    `uploaded` has the modules of uploaded wheels. `mount_if_uploaded` returns them again if it has mounted another
    wheel. In these lists, names are separated by spaces.
    """
    uploads = _DeferredUploads(uploaded, mount_if_uploaded)
    watcher = Watcher(uploads.modules, Counter(drawn_bytes), Counter(clock_reads))
    del mount_if_uploaded, drawn_bytes, clock_reads  # See `Counter.close`.
    sys.stdout, sys.stderr = (it.text() for it in streams.OUTPUT)
    seeding.reseed(0)
    imports.install(watcher.load)
    sys.meta_path.insert(0, uploads)
    sys.meta_path.append(watcher)
    failure = None
    try:
        with _noting_variables(watcher):
            imports.refresh()
            with uploads.watching_listings():
                for name in names.split():
                    importlib.import_module(name)
    except BaseException as error:
        if re.search('MemoryError|out of memory|allocat', ''.join(traceback.format_exception(error))):
            raise MemoryError from error
        failure = f'an import has raised {type(error).__name__}'
    sys.meta_path.remove(uploads)
    sys.meta_path.remove(watcher)
    imports.install()
    uploads.close()
    watcher.close()
    problem = failure or watcher.problem()
    # A collection would call into most libraries, and so make a restored interpreter load them.
    gc.freeze()
    return json.dumps({'sought': sorted(watcher.sought), 'problem': problem})
