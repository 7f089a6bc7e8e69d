"""The stream that `_remote.Scope.load()` reads: the definitions, then the globals that they may need besides."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from types import ModuleType

from .._device import _remote
from . import _definitions, _lookups
from ._definitions import Call
from ._modules import PACKAGE
from ._pickler import Deferred, Pickler

#: Signs that code reads annotations, so that the packages which only annotations name are worth sending.
_INTROSPECTION = re.compile(r"get_type_hints|_annotations|signature|getfullargspec")
_STATE_KEYS = ("attributes", "defaults", "deleted", "free", "registered", "uses")


def is_mentioned(name: str, content: bytes) -> bool:
    """Whether a pickle has a string that is this name, or in which it is called, as in `"sin(x)"` or `"np.e"`."""
    word = re.escape(name.encode())
    # A short string is 0x8c, its length, its text and 0x94. Patterns that start with text are fast.
    return re.search(rb"%s(?:(?<=\x8c.%s)\x94|(?<!\w%s)(?:\(|\.\w))" % (word, word, word), content, re.S) is not None


def _is_value(name: str, content: bytes) -> bool:
    """The same in a payload, which also has source text and words of its own."""
    is_reserved = hasattr(_remote, name) or name in _STATE_KEYS
    text = name.encode()[:255]
    return not is_reserved and b"\x8c%c%s\x94" % (len(text), text) in content


class Payload:
    """Pickles definitions. Fails with one of `FAILURES`."""

    def __init__(self, definitions: Sequence[object]) -> None:
        self.pickler = pickler = Pickler()
        #: The candidates for computed names that are sent without the values they use, or not at all.
        self.unnamed: dict[str, object] = {}
        self._done: set[tuple[int, str, int]] = set()
        self._classes = 0
        self._dump(list(definitions))
        while self._add_annotated() or self._add_named():
            pass
        #: The definitions that something names.
        self.code = list(pickler.code)
        pickler.is_code_only = True
        while self._add_annotated() or self._add_unnamed():
            pass
        for namespace, _ in pickler.searched.values():
            order = [name for name, it in namespace.items() if isinstance(name, str) and is_candidate(it)]
            home = pickler.home(namespace)
            self._dump([Call(_remote.watch, home), Call(_remote.reorder, home, order)])
        # An empty pickle stops the reader before the number of classes.
        self.content = pickler.file.getvalue() + b"." + len(pickler.classes).to_bytes(4, "little")

    def _dump(self, value: object) -> None:
        self.pickler.dump(value)
        added, self._classes = self.pickler.classes[self._classes :], len(self.pickler.classes)
        self.pickler.dump(added)

    def _add(self, found: Sequence[Deferred], *, is_wanted: bool) -> bool:
        """Returns whether any was new."""
        fresh = {(id(it.namespace), it.name, id(it.node) if _is_module(it) else 0): it for it in found}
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
        needs.imports, needs.modules = imports | (needs.imports & {f"{PACKAGE}._current"}), modules
        return is_new

    def _add_named(self) -> bool:
        """The candidates for computed names that the code or its values spell out, at least in part."""
        if not self.pickler.searched:
            return False
        content = self.pickler.file.getvalue()
        words = {word for it, _ in self.pickler.code for word in _lookups.of_definition(it.node).words}
        found = [
            it
            for it, patterns in self._candidates()
            if it.name in words or _is_value(it.name, content) or any(re.fullmatch(one, it.name) for one in patterns)
        ]
        return self._add([it for it in found if not _is_own_module(it)], is_wanted=True)

    def _add_unnamed(self) -> bool:
        found = [it for it, _ in self._candidates()]
        self.unnamed |= {it.name: it.namespace[it.name] for it in found if not _is_own_module(it)}
        return self._add(found, is_wanted=False)

    def _candidates(self) -> Iterator[tuple[Deferred, set[str]]]:
        for namespace, patterns in list(self.pickler.searched.values()):
            for name, value in list(namespace.items()):
                is_new = isinstance(name, str) and (id(namespace), name, 0) not in self._done
                if is_new and not name.startswith("__") and is_candidate(value):
                    yield Deferred(namespace, name), patterns


def is_candidate(value: object) -> bool:
    """Whether a computed name may find a global."""
    try:
        return (callable(value) or isinstance(value, ModuleType)) and _definitions.is_code(value)
    except Exception:  # Any global is asked for attributes here, also a proxy or a function without source.
        return False


def _is_module(deferred: Deferred) -> bool:
    return deferred.node is not None and isinstance(deferred.namespace[deferred.name], ModuleType)


def _is_own_module(deferred: Deferred) -> bool:
    value = deferred.namespace[deferred.name]
    return isinstance(value, ModuleType) and _definitions.is_own_module(value)
