"""The stream that `_remote.Scope.load()` reads: the definitions, then the globals that they may need besides."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterator, Sequence
from functools import partial
from types import ModuleType

from ..._common import _remote, _subclasses
from ..._common._exports import State
from ..._errors import CannotTravel
from . import _definitions
from ._definitions import FAILURES, Call
from ._libraries import Mode
from ._modules import PACKAGE
from ._pickler import Deferred, Pickler
from ._stamp import Stamp
from ._subclasses import Search

# Signs that code reads annotations, in which case packages that only annotations name are sent too.
_INTROSPECTION = re.compile(r"get_type_hints|_annotations|signature|getfullargspec")
# Larger payloads are not cached, even if they took a search for computed names.
_MAX_CACHED_BYTES = 2 << 20
_MAX_STAMPED_BYTES = 64 << 10


class Payload:
    """Pickles definitions with the globals that they name. Fails with one of `FAILURES`."""

    def __init__(self, definitions: Sequence[object], mode: Mode, pickler: Pickler) -> None:
        self.pickler = pickler
        self._done: set[tuple[int, str, int]] = set()
        self._classes = 0
        self._dump(list(definitions))
        self._add_unnamed_classes(definitions)
        self._dump(Call(_remote.begin_optional))
        #: The functions and classes that are sent to devices. A result can contain one of them by
        #: its index in this list.
        self.references: list[object] = []
        if mode is Mode.EXECUTOR:
            sent = {id(value): value for value in (*definitions, *pickler.seen.values())}
            self.references = [value for value in sent.values() if callable(value) and not isinstance(value, partial)]
            self._dump(Call(_remote.note_references, self.references))
            self._dump(Call(_remote.note_packages, sorted(pickler.needs.modules)))
        while self._add_annotated() or self._add_named():
            pass
        # The definitions that are used by name, without those that `finish()` adds for computed names.
        self.code = list(pickler.code)
        self._named = set(pickler.seen)

    def search_key(self) -> object:
        """Returns the cache key for `finish()`, valid while `stamp()` is current. None if caching is not worthwhile."""
        pickler = self.pickler
        if not pickler.searched or pickler.file.tell() > _MAX_CACHED_BYTES:
            return None
        return hashlib.sha256(pickler.file.getvalue()).digest(), *pickler.searched, *pickler.source_paths.values()

    def stamp(self) -> Stamp:
        """Records all the definitions and globals that `finish()` has depended on."""
        unnamed = (it for key, it in self.pickler.seen.items() if key not in self._named)
        return Stamp(unnamed, searched=(it for it, _ in self.pickler.namespaces))

    def complete_stamp(self) -> Stamp | None:
        """Returns a snapshot that detects any later change to the pickled code and its globals, without pickling again.

        Returns None if a snapshot could miss a change, or if the pickle is too large.
        """
        pickler = self.pickler
        if pickler.searched or pickler.has_unlisted_inputs or pickler.file.tell() > _MAX_STAMPED_BYTES:
            return None
        stamp = Stamp(pickler.seen.values(), variables=pickler.variables.values())
        return stamp if stamp.is_complete() else None

    def finish(self) -> bytes:
        """Adds the code that computed names may find, without the values that it uses. Returns the whole stream."""
        pickler = self.pickler
        pickler.is_code_only = True
        while self._add_annotated() or self._add(list(self._candidates(is_named=False)), is_wanted=False):
            pass
        for namespace, _ in pickler.searched.values():
            order = [name for name, it in namespace.items() if isinstance(name, str) and is_candidate(it)]
            home = pickler.home(namespace)
            self._dump([Call(_remote.watch, home), Call(_remote.reorder, home, order)])
        # An empty pickle stops the reader before the number of classes.
        return pickler.file.getvalue() + b"." + len(pickler.classes).to_bytes(4, "little")

    def _dump(self, value: object) -> None:
        self.pickler.dump(value)
        added, self._classes = self.pickler.classes[self._classes :], len(self.pickler.classes)
        self.pickler.dump(added)

    def _add_unnamed_classes(self, definitions: Sequence[object]) -> None:
        """Pickles the subclasses and registries that the code may look at. Their own code may lead to further ones."""
        pickler = self.pickler
        done: set[object] = set()
        searched = -1
        while searched < len(pickler.code) + len(pickler.seen):
            searched = len(pickler.code) + len(pickler.seen)
            search = Search(pickler.code, pickler.listed)
            sent = [*definitions, *pickler.seen.values()]
            for base, subclasses in search.families(sent):
                pickler.has_unlisted_inputs = True
                if id(base) not in done:
                    done.add(id(base))
                    self._dump_found(Call(_subclasses.assign, base, subclasses), f"{base.__name__}.__subclasses__()")
            for registry in search.registries(sent):
                owner, name = registry
                pickler.has_unlisted_inputs |= not registry.content  # The program may yet define its first member.
                if (id(owner), name) not in done and registry.has_own_classes():
                    done.add((id(owner), name))
                    pickler.has_unlisted_inputs = True
                    state = registry.package, State({}, registry.content.copy())
                    self._dump_found(
                        Call(_remote.restore, Call(getattr, owner, name), state), f"{owner.__name__}.{name}"
                    )

    def _dump_found(self, call: Call, source: str) -> None:
        try:
            self._dump(call)
        except FAILURES as error:
            raise CannotTravel(f"it may use the classes in `{source}`, of which one cannot be sent: {error}") from None

    def _add(self, found: Sequence[Deferred], *, is_wanted: bool) -> bool:
        """Pickles optional bindings for the globals that are not sent yet. Returns whether there were any."""
        fresh = {_key_of(it): it for it in found}
        fresh = {key: it for key, it in fresh.items() if key not in self._done}
        self._done.update(fresh)
        for it in fresh.values():
            self._dump(self.pickler.optional_binding(it, is_wanted=is_wanted))
        return bool(fresh)

    def _add_annotated(self) -> bool:
        found, self.pickler.annotated = self.pickler.annotated, []
        is_read = bool(found) and any(_INTROSPECTION.search(it.text) for it, _ in self.pickler.code)
        needs = self.pickler.needs
        imports, modules = set(needs.imports), dict(needs.modules)
        is_new = self._add(found, is_wanted=is_read and not self.pickler.is_code_only)
        # Calls worked without these annotations, so a package that devices cannot have is no error.
        needs.optional |= needs.modules.keys() - modules.keys()
        needs.imports, needs.modules = imports | (needs.imports & {f"{PACKAGE}._common._current"}), modules
        return is_new

    def _add_named(self) -> bool:
        return self._add([it for it in self._candidates(is_named=True) if not _is_own_module(it)], is_wanted=True)

    def _candidates(self, *, is_named: bool) -> Iterator[Deferred]:
        """Yields the globals that a computed name may find. With `is_named`, only matches of a key like
        `f"step_{name}"`.
        """
        for namespace, patterns in list(self.pickler.searched.values()):
            if is_named and not patterns:
                continue
            for name, value in list(namespace.items()):
                if not isinstance(name, str) or name.startswith("__") or (id(namespace), name, 0) in self._done:
                    continue
                if is_named and not any(re.fullmatch(it, name) for it in patterns):
                    continue
                if is_candidate(value):
                    yield Deferred(namespace, name)


def is_candidate(value: object) -> bool:
    """Whether a computed name may find a global."""
    try:
        return (callable(value) or isinstance(value, ModuleType)) and _definitions.is_code(value)
    except Exception:  # Attribute access can fail on an arbitrary global, such as a proxy or a function without source.
        return False


def _key_of(deferred: Deferred) -> tuple[int, str, int]:
    """Identifies a binding. A module is bound again for each expression, which may use other parts of it."""
    namespace, name, node = deferred
    if node is not None and isinstance(namespace[name], ModuleType):
        return id(namespace), name, id(node)
    return id(namespace), name, 0


def _is_own_module(deferred: Deferred) -> bool:
    value = deferred.namespace[deferred.name]
    return isinstance(value, ModuleType) and _definitions.is_own_module(value)
